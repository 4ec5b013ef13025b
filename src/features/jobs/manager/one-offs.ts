import {
  createdMs,
  isJob,
  isTerminal,
  stackOf,
  statusMs,
  taskState,
  TaskState,
  type Service,
  type Task,
} from '../../../api/index.js';
import { type Component, type Isolation } from '../../../base/index.js';
import { oneOffOf, oneOffPrefix } from '../../../specs/job-kinds.js';
import { ONE_OFF_OF_LABEL } from '../../../specs/labels.js';
import {
  by,
  runReconciler,
  type ReadTransaction,
  type Reconciler,
  type WriteTransaction,
} from '../../../store/index.js';
import type { AutomationDeps } from '../../automation/manager/acts.js';

/** How long an ended command stays, so that a user who has lost the connection can see how it has ended. */
const ENDED_MS = 10 * 60_000;

/** How long a command may take to start. Its client may be waiting for a large image. */
const UNSTARTED_MS = 60 * 60_000;

const POLL_MS = 60_000;

/** Removes the jobs of one-off commands that their clients have left behind. */
export class LeftOneOffs implements Component {
  constructor(private readonly deps: AutomationDeps) {}

  run(signal: AbortSignal): Promise<void> {
    const begin = (tx: ReadTransaction): Reconciler => {
      const ids = new Set(tx.find('service', by.all()).flatMap((service) => (isOneOff(service) ? service.id : [])));
      return {
        tables: ['service'],
        filter: (event) => event.table === 'service' && isOneOff(event.object),
        observe: ({ object }) => ids.add(object.id),
        act: (_pace, isolation) => this.#reconcile(ids, isolation),
      };
    };
    return runReconciler(begin, this.deps, signal);
  }

  async #reconcile(ids: Set<string>, isolation: Isolation): Promise<number | undefined> {
    const { store, clock, log } = this.deps;
    for (const id of ids) {
      const removed = await isolation.run(id, () =>
        store.update((tx) => {
          const job = tx.get('service', id);
          if (job === undefined || !isOneOff(job)) return void ids.delete(id);
          if (clock.nowMs() < keptUntilMs(job, tx.find('task', by.service(id)))) return undefined;
          tx.remove('service', id);
          return job.spec?.annotations?.name;
        }),
      );
      if (removed !== undefined) log.info({ 'service.name': removed }, 'removed a one-off command without a client');
    }
    return ids.size === 0 ? undefined : clock.monotonicMs() + POLL_MS;
  }
}

/** Removes the one-off commands of a service. They would keep its networks and secrets from being removed. */
export function removeOneOffs(tx: WriteTransaction, { spec }: Service): void {
  const name = spec?.annotations?.name ?? '';
  for (const job of tx.find('service', by.namePrefix(oneOffPrefix(name)))) {
    if (isOneOff(job) && oneOffOf(job.spec?.annotations) === name) tx.remove('service', job.id);
  }
}

/** Whether the service is a one-off job. Those that read and restore backups have the label with an empty value. */
function isOneOff(service: Service): boolean {
  const { annotations } = service.spec ?? {};
  const hasNoService = annotations?.labels[ONE_OFF_OF_LABEL] === '' && stackOf(service.spec) === undefined;
  return (hasNoService || oneOffOf(annotations) !== undefined) && isJob(service);
}

/** When a job may be removed. A running command never is: it may be a migration. */
function keptUntilMs(job: Service, tasks: readonly Task[]): number {
  if (tasks.some((task) => taskState(task) === TaskState.RUNNING)) return Infinity;
  const hasEnded = tasks.length > 0 && tasks.every((task) => isTerminal(taskState(task)));
  return hasEnded ? Math.max(...tasks.map(statusMs)) + ENDED_MS : createdMs(job) + UNSTARTED_MS;
}
