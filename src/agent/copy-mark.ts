import { ProblemReports } from '../api/index.js';
import { errorText, isSwarmError, Code, shellWord, sleep, type Clock, type Disk, type Logger } from '../base/index.js';
import { createClient } from '../rpc/index.js';
import { callWithin, RPC_TIMEOUT_MS } from './deadline.js';
import type { ManagerConnection } from './session.js';

/** Time between two reports. The leader forgets a copy after three that are missing. */
const REPORT_PERIOD_MS = 10_000;
/** The wait after a failed report. It is short, because the next attempt may reach another manager. */
const RETRY_MS = 3_000;

export interface CopyMarkDeps {
  readonly connect: (signal: AbortSignal) => Promise<ManagerConnection> | ManagerConnection;
  /** The file that marks this machine as a copy. Absent: the mark is lost at a restart. */
  readonly copyFile?: { readonly disk: Disk; readonly path: string };
  /** Called once, with the reason and the remedy, if this machine is a copy. */
  readonly onCopy?: (text: string) => void;
  readonly clock: Clock;
  readonly log: Logger;
}

/** Whether a session was refused because another machine runs as this node. No other refusal has this code. */
export function saysCopy(error: unknown): boolean {
  return isSwarmError(error, Code.ALREADY_EXISTS);
}

/**
 * Remembers that this machine is a copy of a node's machine. It then never registers again. Otherwise it would take the
 * node's place during the next reboot of the original, and serve volumes that are as old as the copy.
 */
export class CopyMark {
  isSet = false;

  constructor(private readonly deps: CopyMarkDeps) {}

  async load(): Promise<void> {
    const file = this.deps.copyFile;
    if (file === undefined || !(await file.disk.exists(file.path))) return;
    this.#take(new TextDecoder().decode(await file.disk.readFile(file.path)).trim());
  }

  async set(refusal: unknown): Promise<void> {
    const { copyFile: file, log } = this.deps;
    const reason = errorText(refusal);
    this.#take(reason);
    await file?.disk
      .writeFileAtomic(file.path, new TextEncoder().encode(`${reason}\n`), 0o600)
      .catch((error: unknown) => {
        log.error(
          { error: errorText(error) },
          'cannot record that this machine is a copy: do not restart it before it has left',
        );
      });
  }

  /** Keeps the leader's finding alive. Stock managers do not know the call. */
  async report(hostname: string, signal: AbortSignal): Promise<never> {
    const { clock, connect, log } = this.deps;
    for (;;) {
      try {
        await callWithin(clock, RPC_TIMEOUT_MS, signal, async (options) => {
          const { channel } = await connect(options.signal);
          await createClient(ProblemReports, channel)
            .reportCopy({ hostname }, options)
            .finally(() => channel.close());
        });
        await sleep(clock, REPORT_PERIOD_MS, signal);
      } catch (error) {
        signal.throwIfAborted();
        log.debug({ error: errorText(error) }, 'cannot tell the leader of this copy, will retry');
        await sleep(clock, RETRY_MS, signal);
      }
    }
  }

  #take(reason: string): void {
    const { copyFile: file, log, onCopy } = this.deps;
    const removal = file === undefined ? '' : ` remove ${shellWord(file.path)},`;
    const text = `${reason}. To use it instead of the other machine, shut that down permanently,${removal} and restart swarmd`;
    this.isSet = true;
    log.error({ error: text }, 'this machine is a copy of a node: it runs none of its tasks');
    onCopy?.(text);
  }
}
