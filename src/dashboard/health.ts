import type { Finding } from '../api/index.js';
import { errorText, runTogether, sleep, type Clock, type Component, type Logger } from '../base/index.js';
import { fullDisks } from '../features/disks/manager/index.js';
import { identified, listed, listedWith, readFindings } from '../features/findings/manager/index.js';
import type { Feed } from './feed.js';
import { CALL_TIMEOUT_MS } from './manager.js';
import type { MaskedManager } from './mask.js';
import type { Health } from './model/rows.js';
import { StandIn } from './stand-in.js';
import type { UsageReader } from './usage.js';

const PERIOD_MS = 2_000;

interface HealthDeps {
  readonly feed: Feed;
  readonly manager: () => MaskedManager | undefined;
  readonly clock: Clock;
  readonly log: Logger;
  readonly usage: Pick<UsageReader, 'meteredDisks'>;
}

/** Reads the list of findings while somebody is watching. */
export class HealthReader implements Component {
  constructor(private readonly deps: HealthDeps) {}

  async run(signal: AbortSignal): Promise<void> {
    const { feed } = this.deps;
    for (;;) {
      await feed.someone(signal);
      await runTogether(signal, [(inner) => this.#keepReading(inner), (inner) => feed.nobody(inner)]);
      signal.throwIfAborted();
      feed.tell({ health: { program: 'unknown', findings: [] } });
    }
  }

  async #keepReading(signal: AbortSignal): Promise<void> {
    const { clock, log, manager } = this.deps;
    for (;;) {
      // The state of the connection shows a manager that does not answer.
      await this.#read(manager(), signal).catch((error: unknown) =>
        log.debug({ error: errorText(error) }, 'the dashboard cannot read the findings'),
      );
      await sleep(clock, PERIOD_MS, signal);
    }
  }

  /** Reads the manager's list once. If it keeps none, stands in for it until it stops answering. */
  async #read(manager: MaskedManager | undefined, signal: AbortSignal): Promise<void> {
    if (manager === undefined) return;
    const findings = await readFindings(manager.operator, { signal, timeoutMs: CALL_TIMEOUT_MS });
    if (findings !== undefined) return this.#tell('swarmd', findings);
    const standIn = new StandIn(manager, this.deps);
    const follow = async (inner: AbortSignal): Promise<void> => {
      while (this.deps.manager() === manager) {
        const found = await standIn.list(inner);
        this.#tell(standIn.program, found);
        await sleep(this.deps.clock, PERIOD_MS, inner);
      }
    };
    await runTogether(signal, [(inner) => standIn.run(inner), follow]);
  }

  #tell(program: Health['program'], findings: readonly Finding[]): void {
    const { feed, clock, usage } = this.deps;
    const { nodes, health: before } = feed.swarm;
    const disks = identified(
      fullDisks(usage.meteredDisks(), (id) => nodes.get(id)?.name),
      clock.nowMs(),
    );
    const metered = disks.filter((disk) => !findings.some(({ id }) => id === disk.id));
    const health = { program, findings: listedWith(findings, listed(metered, before.findings)) };
    if (JSON.stringify(health) !== JSON.stringify(before)) feed.tell({ health });
  }
}
