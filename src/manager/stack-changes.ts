import {
  Deployment_Origin,
  isLastUpdateRollback,
  msFromTimestamp,
  nameOf,
  Restore_State,
  RestoreMode,
  stackOf,
  type Deployment,
  type Service,
} from '../api/index.js';
import { listOf } from '../base/index.js';
import { modeOf, placeOf, restores } from '../features/backups/manager/restore-records.js';
import { servicesOf } from '../features/data/model/index.js';
import { deployedBy, deploymentsOf } from '../features/stacks/model/index.js';
import type { RecentChanges } from '../features/proxy/manager/index.js';
import type { ReadTransaction } from '../store/index.js';

/** A change that ended longer before an outage is not named as its possible cause. */
const RECENT_MS = 15 * 60_000;

/** The start of an outage is known only to about this. */
const SLACK_MS = 20_000;

const VOLUMES_MAX = 3;

interface Change {
  readonly text: string;
  readonly endedMs: number;
}

/** Tells the proxy's findings about deployments and restores, whose features the proxy must not import. */
export class StackChanges implements RecentChanges {
  /** By stack, or by the id of a service without one. */
  readonly #restores = new Map<string, Change>();

  constructor(private readonly clock: { nowMs(): number }) {}

  observe(tx: ReadTransaction): void {
    const nowMs = this.clock.nowMs();
    for (const restore of restores(tx)) {
      const hasSwitched = restore.state === Restore_State.SWITCHING || restore.state === Restore_State.DONE;
      if (!hasSwitched || ![RestoreMode.REPLACE, RestoreMode.UNDO].includes(modeOf(restore))) continue;
      const volumes = restore.volumes.map((one) => placeOf(one).volume);
      const text = `the restore of ${listOf(volumes, VOLUMES_MAX)}`;
      const endedMs = msFromTimestamp(restore.endedAt) || nowMs;
      for (const key of servicesOf(tx, volumes).map(keyOf))
        if (endedMs > (this.#restores.get(key)?.endedMs ?? 0)) this.#restores.set(key, { text, endedMs });
    }
    for (const [key, { endedMs }] of this.#restores) if (nowMs - endedMs > 2 * RECENT_MS) this.#restores.delete(key);
  }

  before(tx: ReadTransaction, service: Service, atMs: number): string {
    const deployment = deploymentsOf(tx, keyOf(service)).findLast(
      ({ startedAt }) => msFromTimestamp(startedAt) <= atMs + SLACK_MS,
    );
    const deployed = deployment && {
      text: described(deployment),
      endedMs: msFromTimestamp(deployment.endedAt) || atMs,
    };
    const changes = [deployed ?? updateOf(service, atMs), this.#restores.get(keyOf(service))].filter(
      (change) => change !== undefined,
    );
    const [last] = changes.sort((a, b) => b.endedMs - a.endedMs);
    return last !== undefined && atMs - last.endedMs <= RECENT_MS ? last.text : '';
  }
}

/** The last update of a service whose stack has no history. */
function updateOf(service: Service, atMs: number): Change | undefined {
  const { startedAt, completedAt } = service.updateStatus ?? {};
  if (startedAt === undefined || msFromTimestamp(startedAt) > atMs + SLACK_MS) return undefined;
  const text = `the ${isLastUpdateRollback(service) ? 'rollback' : 'update'} of ${nameOf(service)}`;
  return { text, endedMs: msFromTimestamp(completedAt ?? startedAt) };
}

function keyOf({ id, spec }: Service): string {
  return stackOf(spec) ?? id;
}

function described(deployment: Deployment): string {
  const { stack, origin, revision } = deployment;
  const isBack = origin === Deployment_Origin.ROLLBACK || origin === Deployment_Origin.AUTOMATIC_ROLLBACK;
  const who = deployedBy(deployment);
  return `the ${isBack ? 'rollback' : 'deployment'} of ${stack}${who && ` by ${who}`}${revision > 0 ? ` (revision ${revision})` : ''}`;
}
