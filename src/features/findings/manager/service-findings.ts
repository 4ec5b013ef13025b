import { jobRunOf, TaskState, type Finding, type Service } from '../../../api/index.js';
import { isSupervised, type Component, type Pace } from '../../../base/index.js';
import { jobIteration } from '../../../manager/orchestrator/index.js';
import { isCronJob, oneOffOf, runOf } from '../../../specs/job-kinds.js';
import { replicasOf } from '../../../specs/replicas.js';
import { hasStopPhase } from '../../../specs/stops.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import { by, runReconciler, type ReadTransaction, type Reconciler, type ReconcilerDeps } from '../../../store/index.js';
import { backedUpBy } from '../../backups/model/index.js';
import { cronFindings } from '../../jobs/manager/index.js';
import { labelFindings } from '../../labels/manager/index.js';
import { ReapedTasks } from './reaped-tasks.js';
import { findingOfService } from './service-rules.js';
import type { Shortage } from './shortage.js';

/** Applies the rules to all services. It skips those that were healthy and have not changed, which are nearly all. */
export class ServiceFindings implements Component {
  readonly #healthy = new Set<string>();
  readonly #reaped = new ReapedTasks();
  readonly #check = new DirtyCheck();
  /** The findings of the last scan, by service. A service whose rules fail keeps them. */
  #last = new Map<string, readonly Finding[]>();
  #shortages: ReadonlyMap<string, Shortage> = new Map();

  constructor(private readonly deps: ReconcilerDeps) {}

  /** Of the last check, by the id of the service. */
  get shortages(): ReadonlyMap<string, Shortage> {
    return this.#shortages;
  }

  run(signal: AbortSignal): Promise<void> {
    const serviceIdOf = (object: { readonly id: string; readonly serviceId?: string }): string =>
      object.serviceId ?? object.id;
    const begin = (): Reconciler => {
      this.#healthy.clear();
      return {
        tables: ['service', 'task'],
        filter: (event) => this.#healthy.has(serviceIdOf(event.object)) || this.#reaped.concerns(event),
        observe: (event) => {
          this.#healthy.delete(serviceIdOf(event.object));
          this.#reaped.observe(event, (id) => this.deps.store.view((tx) => tx.get('service', id)) !== undefined);
        },
        act: async () => undefined,
      };
    };
    return runReconciler(begin, this.deps, signal);
  }

  async scan(pace: Pace): Promise<readonly Finding[]> {
    const { store, log } = this.deps;
    const findings = new Map<string, readonly Finding[]>();
    const shortages = new Map<string, Shortage>();
    for (const { id } of store.view((tx) => tx.find('service', by.all()))) {
      if (this.#healthy.has(id)) continue;
      store.view((tx) => {
        const service = tx.get('service', id);
        try {
          if (service !== undefined) findings.set(id, this.#of(tx, service, shortages));
        } catch (error) {
          if (!isSupervised(log)) throw error;
          log.reportFailure(error);
          findings.set(id, this.#last.get(id) ?? []);
        }
      });
      if (pace.isDue()) await pace.rest();
    }
    this.#shortages = shortages;
    this.#last = findings;
    return [...findings.values()].flat();
  }

  #of(tx: ReadTransaction, service: Service, shortages: Map<string, Shortage>): readonly Finding[] {
    if (service.pendingDelete || (runOf(service) ?? oneOffOf(service.spec?.annotations)) !== undefined) return [];
    if (hasStopPhase(service)) return labelFindings(service);
    const nowMs = this.deps.clock.nowMs();
    const iteration = jobIteration(service);
    const tasks = this.#reaped
      .addedTo(service, tx.find('task', by.service(service.id)))
      .filter((task) => iteration === undefined || jobRunOf(task) === iteration);
    const kept = tasks.filter(({ desiredState }) => desiredState < TaskState.REMOVE);
    const replicas = new Map(replicasOf(service, kept).map((replica) => [replica.key, replica]));
    const facts = { tx, service, tasks, replicas, check: this.#check, nowMs };
    const { finding, shortage, isFinal } = findingOfService(facts, this.#shortages.get(service.id));
    if (shortage !== undefined) shortages.set(service.id, shortage);
    const findings = [...(finding === undefined ? [] : [finding]), ...labelFindings(service)];
    // Backup jobs have findings of their own.
    if (isCronJob(service))
      return backedUpBy(service) !== undefined ? findings : [...findings, ...cronFindings(tx, service, nowMs)];
    if (isFinal && findings.length === 0) this.#healthy.add(service.id);
    return findings;
  }
}
