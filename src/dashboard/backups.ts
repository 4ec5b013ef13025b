import { explainStockLeader } from '../api/index.js';
import { argv, commandLine, invalid } from '../base/index.js';
import { isOfSwarm, originOf, shortId, verdictOn, type Snapshot } from '../features/backups/model/index.js';
import { isVolumeName } from '../features/data/model/index.js';
import type { ActionContext } from './action-context.js';
import { callOf, type Manager } from './manager.js';
import type { Action, Plan } from './model/details.js';
import type { SnapshotRow } from './model/inventory.js';
import { withSocket } from './model/text.js';

/** A job reads the repository, and its node may have to pull the image first. */
const LISTING_TIMEOUT_MS = 180_000;

type Test = Extract<Action, { readonly kind: 'test-backup' }>;

/** Newest first. */
export async function snapshotRows(
  { restores }: Manager,
  volume: string,
  signal: AbortSignal,
): Promise<readonly SnapshotRow[]> {
  if (!isVolumeName(volume)) throw invalid('id: must be the name of a volume');
  const { snapshots, lineage, tests } = await restores
    .listSnapshots({ volume }, { signal, timeoutMs: LISTING_TIMEOUT_MS })
    .catch(explainStockLeader('list snapshots'));
  return (snapshots as readonly Snapshot[]).toReversed().map((one) => ({
    id: shortId(one),
    atMs: Date.parse(one.time),
    kind: one.kind,
    state: one.state,
    bytes: one.bytes,
    takenBy: isOfSwarm(one, lineage) ? one.host : originOf(one),
    test: verdictOn(one.id, tests),
  }));
}

export function planTest({ volume }: Test, { socket }: ActionContext): Plan {
  return {
    title: `Test the backup of ${volume}`,
    command: commandLine(argv`swarmctl data restore ${volume} --test`, withSocket('swarmctl', socket)),
    steps: [
      'the newest backup is downloaded into a scratch volume, which is then removed',
      'the volume and its services stay as they are',
      'the test waits for deployments, backups, restores and other tests, and needs free space on the node',
    ],
    warnings: [],
    version: '',
  };
}

export async function startTest({ volume }: Test, context: ActionContext<Manager>): Promise<void> {
  await context.manager.restores
    .testBackup({ volume }, callOf(context))
    .catch(explainStockLeader('test backups automatically'));
}
