import {
  create,
  RaftMemberStatus_Reachability,
  StoreSnapshotSchema,
  type Finding,
  type Node,
  type StoreSnapshot,
} from '../api/index.js';
import {
  argv,
  Code,
  featureLog,
  isSwarmError,
  remedy,
  type Clock,
  type Component,
  type Logger,
} from '../base/index.js';
import { examinationRule, FindingsWatch } from '../features/findings/manager/index.js';
import { diagnose, type Diagnosis } from '../features/operator/manager/index.js';
import { isErrorOfKind, type CallOptions } from '../rpc/index.js';
import { by, MemoryStore } from '../store/index.js';
import { CALL_TIMEOUT_MS, type Manager } from './manager.js';
import type { MaskedManager } from './mask.js';
import { count } from './model/text.js';

/** A copy holds this many times as long as it took, so that a large swarm spends little on it. */
const REST_FACTOR = 10;
const REST_MS_MAX = 30_000;

const NO_LEADER: Diagnosis = {
  severity: 'critical',
  code: 'no-leader',
  subject: '',
  what: 'no manager leads',
  why: 'nothing can be changed, and failed tasks are not replaced',
  ...remedy('check that most of the managers run and reach each other:', argv`docker node ls`),
};

/** Keeps the findings for a manager that does not: it applies the managers' rules to a copy of the swarm. */
export class StandIn implements Component {
  /** What the manager has turned out to run. */
  program: 'swarmd' | 'stock' = 'stock';
  readonly #store: MemoryStore;
  readonly #watch: FindingsWatch;
  #isLeaderless = false;
  #copyAtMs = -Infinity;

  constructor(
    private readonly manager: MaskedManager,
    private readonly deps: { readonly clock: Clock; readonly log: Logger },
  ) {
    const { clock, log } = deps;
    this.#store = new MemoryStore({}, { clock });
    this.#watch = new FindingsWatch({
      store: this.#store,
      clock,
      log: featureLog(undefined, 'findings', log),
      rules: () => [examinationRule((signal) => this.#examine(signal))],
      standing: () => String(this.#isLeaderless),
    });
  }

  run(signal: AbortSignal): Promise<void> {
    return this.#watch.run(signal);
  }

  /** The rules compare specs, so they need the real ones. They mask what they quote. */
  list(signal: AbortSignal): Promise<readonly Finding[]> {
    return this.manager.unmasked(async (manager) => {
      await this.#copy(manager, signal);
      return this.#watch.list(signal);
    });
  }

  async #copy(manager: Manager, signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    const startMs = clock.monotonicMs();
    if (startMs < this.#copyAtMs) return;
    try {
      this.#store.restore(await copyOf(manager, { signal, timeoutMs: CALL_TIMEOUT_MS }), this.#store.version + 1n);
      this.#copyAtMs = startMs + Math.min(REST_MS_MAX, REST_FACTOR * (clock.monotonicMs() - startMs));
      this.#isLeaderless = false;
    } catch (error) {
      if (!isSwarmError(error, Code.DEADLINE_EXCEEDED) && !isErrorOfKind(error, 'no-leader', 'redirected')) throw error;
      this.#isLeaderless = true;
    }
  }

  async #examine(signal: AbortSignal): Promise<readonly Diagnosis[]> {
    try {
      const answer = await this.manager.operator.examine({ askMembers: true }, { signal, timeoutMs: CALL_TIMEOUT_MS });
      this.program = 'swarmd';
      return diagnose(answer, this.deps.clock.nowMs());
    } catch (error) {
      if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
      return this.#isLeaderless ? [NO_LEADER] : lostManagers(this.#store.view((tx) => tx.find('node', by.all())));
    }
  }
}

async function copyOf({ control }: Manager, call: CallOptions): Promise<StoreSnapshot> {
  const [{ clusters }, { nodes }, { services }, { tasks }, { resources }] = await Promise.all([
    control.listClusters({}, call),
    control.listNodes({}, call),
    control.listServices({}, call),
    control.listTasks({}, call),
    control.listResources({}, call),
  ]);
  return create(StoreSnapshotSchema, { clusters, nodes, services, tasks, resources });
}

function lostManagers(nodes: readonly Node[]): readonly Diagnosis[] {
  const all = nodes.filter(({ managerStatus }) => managerStatus !== undefined);
  const lost = all.filter((node) => node.managerStatus?.reachability === RaftMemberStatus_Reachability.UNREACHABLE);
  const spare = Math.ceil(all.length / 2) - 1 - lost.length;
  return lost.map(({ id, description }) => ({
    severity: spare > 0 ? 'warning' : 'critical',
    code: 'manager-unreachable',
    subject: description?.hostname || id,
    what: `manager ${description?.hostname || id} cannot be reached`,
    why: spare > 0 ? `${count(spare, 'more manager')} may fail` : 'with one more failure, nothing can be changed',
    ...remedy('start it, or check that its port is reachable'),
    nodeId: id,
  }));
}
