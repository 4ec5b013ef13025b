import {
  isDown,
  isOnNode,
  isRunnable,
  msFromTimestamp,
  stackOf,
  StopPhase,
  timestampFromMs,
  type Service,
  type Task,
} from '../../../api/index.js';
import type { Component } from '../../../base/index.js';
import { tasksToHalt } from '../../../manager/orchestrator/slot.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { hasStopPhase, isHalted, isStopped } from '../../../specs/stops.js';
import { DirtyCheck } from '../../../specs/task-dirty.js';
import { by, runReconciler, type ReadTransaction, type Reconciler, type ReconcilerDeps } from '../../../store/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { isBusyFor } from '../../start-order/manager/readiness.js';
import { dependenciesIn } from '../model/verbs.js';

const POLL_MS = 250;

/** How long a dependency has to get ready. One replica that finds no node must not keep the whole stack down. */
const READY_MS_MAX = 120_000;

/** Gives queued services their turn: they stop before their dependencies, and start after them. */
export class StopOrder implements Component {
  constructor(private readonly deps: ReconcilerDeps) {}

  run(signal: AbortSignal): Promise<void> {
    const { store, clock } = this.deps;
    const begin = (): Reconciler => ({
      tables: ['service'],
      filter: (event) => event.table === 'service' && isQueued(event.object),
      observe: () => undefined,
      act: async (_pace, isolation) => {
        const queued = store.view((tx) => tx.find('service', by.all())).filter(isQueued);
        if (queued.length === 0) return undefined;
        await store.batch((batch) => {
          for (const stack of new Set(queued.flatMap(({ spec }) => stackOf(spec) ?? []))) {
            isolation.run(stack, () => {
              const due = batch.update((tx) => takeTurns(tx, servicesOfStack(tx, stack), clock.nowMs()));
              for (const service of due) batch.update((tx) => tx.update('service', service));
            });
          }
        });
        return clock.monotonicMs() + POLL_MS;
      },
    });
    return runReconciler(begin, this.deps, signal);
  }
}

function isQueued(service: Service): boolean {
  return hasStopPhase(service) && service.stopPhase !== StopPhase.STOPPED;
}

/** The services of a stack whose turn has come, in their next phase. */
function takeTurns(tx: ReadTransaction, stack: readonly Service[], nowMs: number): readonly Service[] {
  const dependencies = dependenciesIn(stack);
  const check = new DirtyCheck();
  const ending = new Set(stack.filter((service) => hasStopPhase(service) && !hasHalted(tx, service)));
  const needed = new Set([...ending].flatMap(dependencies));
  return stack.filter(isQueued).flatMap((service): readonly Service[] => {
    if (!isHalted(service)) {
      if (needed.has(service)) return [];
      return [{ ...service, stopPhase: isStopped(service) ? StopPhase.STOPPED : StopPhase.START_QUEUED }];
    }
    const isComing = (other: Service): boolean => {
      if (hasStopPhase(other)) return !isStopped(other);
      const sinceMs = msFromTimestamp(other.resumedAt ?? other.jobStatus?.lastExecution);
      return Math.abs(nowMs - sinceMs) < READY_MS_MAX && isBusyFor({ tx, check, service, leftImages: [] }, other);
    };
    // A cron job cannot name its dependencies, so it comes last.
    const awaited = (isCronJob(service) ? stack : dependencies(service)).filter((other) => !isCronJob(other));
    if (ending.has(service) || awaited.some(isComing)) return [];
    return [{ ...service, stopPhase: undefined, resumedAt: timestampFromMs(nowMs) }];
  });
}

function hasHalted(tx: ReadTransaction, service: Service): boolean {
  if (!isHalted(service)) return false;
  const tasks = tx.find('task', by.service(service.id));
  const isAlive = (task: Task): boolean =>
    (isRunnable(task) && task.wasHalted !== true) || (isOnNode(task) && !isDown(tx.get('node', task.nodeId)));
  return !tasks.some(isAlive) && tasksToHalt(service, tasks).length === 0;
}
