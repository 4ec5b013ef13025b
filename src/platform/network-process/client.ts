import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { mkdir, open, readFile, truncate, writeFile } from 'node:fs/promises';
import { basename, dirname } from 'node:path';

import { Code, errorText, orAborted, SwarmError, within, type Clock, type Logger } from '../../base/index.js';
import type { NetworkService } from '../../overlay/index.js';
import { lockHolder } from '../storage/disk-lock.js';
import { HeldFiles } from '../storage/held-files.js';
import { OWN_NODE } from '../network/tools.js';
import { Channel } from './channel.js';
import { watchForHang } from './hang-watch.js';
import { driverName, processFiles, serviceOf, type Owner, type OwnerCalls, type ProcessCalls } from './protocol.js';
import { readStateFile } from './saved-state.js';

/** A process that retires first finishes the commands that it has begun. */
const CONNECT_TIMEOUT_MS = 60_000;

/** The process holds little, and nothing for long. It collects its garbage itself after work. */
const NODE_FLAGS = [
  '--max-semi-space-size=1',
  '--v8-pool-size=1',
  '--expose-gc',
  '--disable-warning=ExperimentalWarning',
];

/** The state directory of the swarmd whose networks are on this machine. Undefined if there are none. */
export function ownerOfNetworks(): string | undefined {
  return process.platform === 'linux' ? readStateFile(processFiles().state)?.stateDir : undefined;
}

/** The network process as swarmd sees it. */
export class NetworkProcess {
  readonly driver: string;
  readonly #owner: Owner;
  readonly #files = processFiles();
  readonly #programFiles: HeldFiles;

  /** @param program the bundled program. Its text changes with any of its code, and its parts share its name. */
  constructor(
    private readonly program: string,
    stateDir: string,
    private readonly deps: { readonly clock: Clock; readonly log: Logger },
  ) {
    const stem = basename(program, '.cjs');
    this.#programFiles = new HeldFiles(dirname(program), (name) => name.startsWith(stem) && name.endsWith('.cjs'));
    const text = this.#programFiles.read(basename(program));
    const hash = createHash('sha256').update(`${program} ${process.version}`).update(text);
    this.#owner = { stateDir, build: hash.digest('hex').slice(0, 12) };
    this.driver = driverName(stateDir);
  }

  /** Connects until the signal aborts. Starts the process, or replaces that of another build. */
  async connect(signal: AbortSignal): Promise<NetworkService> {
    const channel = await within(this.deps.clock, CONNECT_TIMEOUT_MS, signal, async (inner) => {
      const running = await orAborted(this.#attach(signal), inner);
      if (running !== undefined) return running;
      await this.#start(inner);
      return orAborted(this.#attach(signal), inner);
    });
    if (channel !== undefined) return serviceOf((name, args: []) => channel.call(name, ...args));
    throw new SwarmError(Code.UNAVAILABLE, `it does not start: ${await this.#takeErrors()}`);
  }

  async #attach(signal: AbortSignal): Promise<Channel<ProcessCalls> | undefined> {
    const own: OwnerCalls = { log: (level, fields, message) => this.deps.log[level](fields, message) };
    const channel = await Channel.to<ProcessCalls>(this.#files.socket, own);
    if (channel === undefined) return undefined;
    signal.addEventListener('abort', () => channel.close(), { once: true });
    this.#watch(channel);
    if (!signal.aborted && (await channel.call('attach', this.#owner))) {
      await this.#shareOomScore().catch(errorText);
      return channel;
    }
    channel.close();
    return undefined;
  }

  /** A process that dies closes the channel. Only one that hangs needs pings. */
  #watch(channel: Channel<ProcessCalls>): void {
    const watch = watchForHang(this.deps.clock, {
      ping: () => channel.call('ping'),
      onHang: () => void this.#kill().catch(() => channel.close()),
    });
    void channel.closed.then(() => watch.cancel());
  }

  /** The process has inherited the score of an earlier swarmd, whose unit may have had another. */
  async #shareOomScore(): Promise<void> {
    const pid = await this.#pid();
    if (pid !== undefined) await writeFile(`/proc/${pid}/oom_score_adj`, await readFile('/proc/self/oom_score_adj'));
  }

  async #pid(): Promise<number | undefined> {
    const pid = lockHolder(this.#files.directory);
    if (pid === undefined) return undefined;
    return (await readFile(`/proc/${pid}/comm`, 'utf8')).trim() === 'swarmd-network' ? pid : undefined;
  }

  async #kill(): Promise<void> {
    const pid = await this.#pid();
    if (pid === undefined) return;
    this.deps.log.warn({ pid }, 'the network process hangs: killing it');
    process.kill(pid, 'SIGKILL');
  }

  /** Resolves when the process listens or has ended. */
  async #start(signal: AbortSignal): Promise<void> {
    const { stateDir, build } = this.#owner;
    await mkdir(this.#files.directory, { recursive: true, mode: 0o700 });
    const error = await this.#takeErrors();
    if (error !== '') this.deps.log.warn({ error }, 'the last network process has left an error');
    await using errors = await open(this.#files.errors, 'a');
    // The network process of a build that was installed meanwhile may not understand this swarmd.
    await using lent = await this.#programFiles.lend(`${this.#files.directory}/program`);
    const child = spawn(OWN_NODE, [...NODE_FLAGS, `${lent.directory}/${basename(this.program)}`, stateDir, build], {
      argv0: 'swarmd-network',
      cwd: '/',
      env: { MALLOC_ARENA_MAX: '1' },
      stdio: ['ignore', 'ignore', errors.fd, 'ipc'],
      detached: true,
    });
    child.unref();
    await once(child, 'disconnect', { signal }).finally(() => child.channel?.unref());
  }

  async #takeErrors(): Promise<string> {
    const text = await readFile(this.#files.errors, 'utf8').catch(() => '');
    if (text !== '') await truncate(this.#files.errors);
    return text.trim().slice(-2_000);
  }
}
