import { jobRunOf, TaskState, type Finding } from '../../../api/index.js';
import { isSupervised, type Component, type Pace } from '../../../base/index.js';
import { jobIteration } from '../../../manager/orchestrator/index.js';
import { isCronJob, oneOffOf, runOf } from '../../../specs/job-kinds.js';
import { pacedReplicasOf, type Replica } from '../../../specs/replicas.js';
import { hasStopPhase } from '../../../specs/stops.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import {
  by,
  runReconciler,
  type ObjectEvent,
  type ReadTransaction,
  type Reconciler,
  type ReconcilerDeps,
} from '../../../store/index.js';
import { backedUpBy } from '../../backups/model/index.js';
import { cronFindings } from '../../jobs/manager/index.js';
import { labelFindings } from '../../labels/manager/index.js';
import { ReapedTasks } from './reaped-tasks.js';
import { findingOfService, type ServiceVerdict } from './service-rules.js';
import { ReplicaCount, type ServiceFacts, type Shortage } from './shortage.js';
import { sinceRestore } from './since-restore.js';

/** For how long a lasting shortage is not judged again. Tasks of other services may change its advice meanwhile. */
const SHORTAGE_REUSED_MS = 60_000;

/** A service's findings, with what tells how long they hold. */
interface Judged {
  readonly findings: readonly Finding[];
  readonly shortage?: Shortage | undefined;
  readonly holds?: ServiceVerdict['holds'];
}

/** Applies the rules to the services that have changed, or whose verdict may change with time. */
export class ServiceFindings implements Component {
  /** The services that have not changed since they were judged, with the monotonic time until which that holds. */
  readonly #unchanged = new Map<string, number>();
  /** Those of them that lack replicas, and so also depend on nodes and records. */
  readonly #lacking = new Set<string>();
  readonly #reaped = new ReapedTasks();
  readonly #check = new DirtyCheck();
  /** The findings of the last scan, by service. A service whose rules fail keeps them. */
  #last = new Map<string, Judged>();
  #shortages: ReadonlyMap<string, Shortage> = new Map();

  constructor(private readonly deps: ReconcilerDeps & Pick<ServiceFacts, 'heapBytes'>) {}

  /** Of the last check, by the id of the service. */
  get shortages(): ReadonlyMap<string, Shortage> {
    return this.#shortages;
  }

  run(signal: AbortSignal): Promise<void> {
    const serviceIdOf = (object: { readonly id: string; readonly serviceId?: string }): string =>
      object.serviceId ?? object.id;
    const begin = (): Reconciler => {
      this.#unchanged.clear();
      const isOwn = ({ table }: ObjectEvent): boolean => table === 'service' || table === 'task';
      return {
        tables: ['service', 'task', 'node', 'resource'],
        filter: (event) =>
          isOwn(event)
            ? this.#unchanged.has(serviceIdOf(event.object)) || this.#reaped.concerns(event)
            : this.#lacking.size > 0,
        observe: (event) => {
          if (!isOwn(event)) return this.#forgetShortages();
          this.#unchanged.delete(serviceIdOf(event.object));
          this.#reaped.observe(event, (id) => this.deps.store.view((tx) => tx.get('service', id)) !== undefined);
        },
        act: async () => undefined,
      };
    };
    return runReconciler(begin, this.deps, signal);
  }

  /** @param isFresh whether lasting shortages are judged again too. */
  async scan(pace: Pace, isFresh: boolean, signal: AbortSignal): Promise<readonly Finding[]> {
    const { store, clock } = this.deps;
    if (isFresh) this.#forgetShortages();
    const all = new Map<string, Judged>();
    const nowMs = clock.monotonicMs();
    for (const { id } of store.view((tx) => tx.find('service', by.all()))) {
      const known = this.#last.get(id);
      const holds = known !== undefined && nowMs < (this.#unchanged.get(id) ?? -Infinity);
      all.set(id, holds ? known : await this.#judgeAgain(id, pace, signal));
    }
    this.#last = all;
    this.#shortages = new Map(
      [...all].flatMap(([id, { shortage }]) => (shortage === undefined ? [] : [[id, shortage]])),
    );
    return [...all.values()].flatMap(({ findings }) => findings);
  }

  #forgetShortages(): void {
    for (const id of this.#lacking) this.#unchanged.delete(id);
    this.#lacking.clear();
  }

  async #judgeAgain(id: string, pace: Pace, signal: AbortSignal): Promise<Judged> {
    const { clock, log } = this.deps;
    if (pace.isDue()) await pace.rest();
    // A change during the pause removes this entry.
    this.#unchanged.set(id, -Infinity);
    const judged = await this.#judge(id, pace).catch((error: unknown) => {
      if (!isSupervised(log) || signal.aborted) throw error;
      log.reportFailure(error);
      return undefined;
    });
    if (judged === undefined) return this.#last.get(id) ?? { findings: [] };
    if (judged.holds === undefined || !this.#unchanged.has(id)) this.#unchanged.delete(id);
    else this.#unchanged.set(id, judged.holds === 'healthy' ? Infinity : clock.monotonicMs() + SHORTAGE_REUSED_MS);
    if (judged.holds === 'lacking') this.#lacking.add(id);
    return judged;
  }

  /** Undefined if the service is gone. */
  async #judge(id: string, pace: Pace): Promise<Judged | undefined> {
    const { store, clock, heapBytes } = this.deps;
    const read = store.view((tx) => this.#read(tx, id));
    if (read === undefined) return undefined;
    const { service, tasks } = read;
    if (service.pendingDelete || (runOf(service) ?? oneOffOf(service.spec?.annotations)) !== undefined)
      return { findings: [] };
    if (hasStopPhase(service)) return { findings: labelFindings(service) };
    const kept = tasks.filter(({ desiredState }) => desiredState < TaskState.REMOVE);
    const replicas = new Map<string, Replica>();
    const facts = { service, tasks, replicas, check: this.#check, nowMs: clock.nowMs(), heapBytes };
    const count = new ReplicaCount(this.#shortages.get(id));
    await pace.inParts(await pacedReplicasOf(service, kept, pace), (part) => {
      for (const replica of part) replicas.set(replica.key, replica);
      store.view((tx) => count.add(part, { ...facts, tx }));
    });
    return store.view((tx) => judgedBy({ ...facts, tx }, count.shortage(facts)));
  }

  #read(tx: ReadTransaction, id: string): Pick<ServiceFacts, 'service' | 'tasks'> | undefined {
    const service = tx.get('service', id);
    if (service === undefined) return undefined;
    const iteration = jobIteration(service);
    const all = this.#reaped.addedTo(service, tx.find('task', by.service(id)));
    const tasks = iteration === undefined ? all : all.filter((task) => jobRunOf(task) === iteration);
    return sinceRestore(tx, { service, tasks });
  }
}

function judgedBy(facts: ServiceFacts, counted: Shortage | undefined): Judged {
  const { tx, service, nowMs } = facts;
  const { finding, shortage, holds } = findingOfService(facts, counted);
  const findings = [...(finding === undefined ? [] : [finding]), ...labelFindings(service)];
  if (!isCronJob(service)) return { findings, shortage, holds };
  // Backup jobs have findings of their own.
  return {
    findings: backedUpBy(service) !== undefined ? findings : [...findings, ...cronFindings(tx, service, nowMs)],
    shortage,
  };
}
