import { Deployment_State } from '../../../api/index.js';
import { errorText, RetryByKey, runTogether, type Component, type Isolation } from '../../../base/index.js';
import { by, runReconciler, type ObjectEvent, type ReadTransaction, type Reconciler } from '../../../store/index.js';
import { isHeld } from '../../automation/model/index.js';
import { deploymentsOf, servicesOfStack } from '../../stacks/model/index.js';
import { PREVIEW_KIND, previewNamed, previews } from '../model/records.js';
import { Countdown } from './countdown.js';
import { removePreview, type RemovalDeps } from './removal.js';

const RETRIES = { firstDelayMs: 1_000, maxDelayMs: 300_000, perLaneMax: 4 };

/** Failures that are not reported yet. The first attempts may fail only because a node is still deleting containers. */
const QUIET_FAILURES = 3;

/** The longest sleep between checks, because somebody may set the wall clock meanwhile. */
const SLEEP_MS_MAX = 60_000;

/** Removes the previews that have expired, or whose services somebody has removed. */
export class PreviewExpiry implements Component {
  constructor(private readonly deps: RemovalDeps) {}

  async run(signal: AbortSignal): Promise<void> {
    /** The number of failed attempts of each removal in progress, by stack. */
    const failures = new Map<string, number>();
    const removals = new RetryByKey(RETRIES, {
      ...this.deps,
      laneOf: () => '',
      work: async (stack, inner) => {
        await this.#remove(stack, failures.get(stack) ?? 0, inner);
        failures.delete(stack);
      },
      onFailure: (stack, attempts) => failures.set(stack, attempts),
    });
    const countdown = new Countdown(this.deps.clock);
    const reconciler: Reconciler = {
      tables: ['resource', 'service', 'cluster', 'node'],
      filter: isRelevant,
      observe: ({ table }) => table === 'node' && failures.forEach((_, stack) => removals.push(stack)),
      act: (_pace, isolation) => this.#endDue(countdown, isolation, (stack) => removals.push(stack)),
    };
    const begin = (tx: ReadTransaction): Reconciler => {
      for (const { stack, isRemoving } of previews.all(tx)) if (isRemoving) removals.push(stack);
      return reconciler;
    };
    await runTogether(signal, [
      (inner) => removals.run(inner),
      (inner) => runReconciler(begin, this.deps, inner),
    ]).catch((error: unknown) => {
      if (!signal.aborted) throw error;
    });
  }

  /** Marks the previews that are due for removal. From that transaction on, nothing can renew or change them. */
  async #endDue(
    countdown: Countdown,
    isolation: Isolation,
    remove: (stack: string) => void,
  ): Promise<number | undefined> {
    const { store, clock, random } = this.deps;
    const startMs = clock.nowMs();
    const live = store.view(previews.all).filter(({ isRemoving }) => !isRemoving);
    countdown.keepOnly(live);
    for (const { stack } of live) {
      const isEnded = await isolation.run(stack, () =>
        store.update((tx) => {
          const preview = previewNamed(tx, stack);
          if (preview === undefined) return false;
          const counted = countdown.toStore(preview);
          if (counted !== undefined) previews.put(tx, random, counted);
          if (!isDue(tx, stack, countdown.isOver(preview))) return false;
          previews.put(tx, random, { ...preview, isRemoving: true, hasExpired: servicesOfStack(tx, stack).length > 0 });
          return true;
        }),
      );
      if (isEnded === true) remove(stack);
    }
    const waitsMs = live.flatMap(({ expiresMs }) => (expiresMs > startMs ? expiresMs - clock.nowMs() : []));
    return live.length === 0 ? undefined : clock.monotonicMs() + Math.min(SLEEP_MS_MAX, ...waitsMs);
  }

  async #remove(stack: string, failures: number, signal: AbortSignal): Promise<void> {
    const { store, random, log } = this.deps;
    try {
      await removePreview(stack, this.deps, signal);
    } catch (error) {
      if (signal.aborted || failures < QUIET_FAILURES) throw error;
      const problem = errorText(error);
      await store.update((tx) => {
        const preview = previewNamed(tx, stack);
        if (preview?.isRemoving !== true || preview.problem === problem) return;
        log.warn({ stack, problem }, 'cannot finish the removal of a preview, will retry');
        previews.put(tx, random, { ...preview, problem });
      });
      throw error;
    }
  }
}

/**
 * Whether a preview has expired or has no services. Never while a deployment is being written, which may not have
 * created its first service yet.
 */
function isDue(tx: ReadTransaction, stack: string, isTimeUp: boolean): boolean {
  if (deploymentsOf(tx, stack).at(-1)?.state === Deployment_State.WRITING) return false;
  return servicesOfStack(tx, stack).length === 0 || (isTimeUp && !isHeld(tx.find('cluster', by.all())[0]));
}

function isRelevant(event: ObjectEvent): boolean {
  if (event.table === 'resource') return event.object.kind === PREVIEW_KIND;
  if (event.table === 'service') return event.kind === 'remove';
  if (event.table !== 'node' || event.kind !== 'update') return true;
  return event.object.status?.state !== event.oldObject.status?.state;
}
