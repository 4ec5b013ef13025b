import {
  BackupSnapshotSchema,
  create,
  RestoredVolume_Refill,
  RestoredVolumeSchema,
  RestoreMode,
  type BackupSnapshot,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type TaskSpec,
} from '../../../api/index.js';
import { errorText, listOf } from '../../../base/index.js';
import { SINCE_0_11, hasAbility } from '../../../specs/abilities.js';
import type { ReadTransaction } from '../../../store/index.js';
import { dataRecord, scratchName } from '../../data/model/index.js';
import { chooseSnapshot, lineageOf, seriesInStack, type Snapshot } from '../model/index.js';
import { boundSettings, settingsVolumes } from '../model/scratch-mounts.js';
import type { RestoreDeps } from './restore-jobs.js';
import { placeOf, settingsFor } from './restore-records.js';
import { refillOf } from './restore-refill.js';
import { sourceInStack, startedServer } from './restore-sources.js';

/** A larger volume holds data, such as files to import, and each test would download it. */
const SETTINGS_MIB_MAX = 256;

interface SettingsPlanning extends Pick<Restore, 'id' | 'volumes'> {
  readonly request: RestoreRequest;
  readonly snapshotsIn: (repository: TaskSpec, nodeId: string) => Promise<readonly Snapshot[]>;
}

/**
 * Plans the copies of settings volumes for the servers that a restore starts. Each server has its own copies, because an
 * entrypoint may rewrite its settings, and that must not reach the restored files.
 */
export async function planSettings(
  plan: SettingsPlanning,
  deps: RestoreDeps,
  signal: AbortSignal,
): Promise<RestoredVolume[]> {
  const { store, judgeEntry } = deps;
  const copies: RestoredVolume[] = [];
  for (const one of plan.volumes) {
    const { nodeId, volume: neededBy } = placeOf(one);
    const server = store.view((tx) => startedServer(tx, plan.request, one, judgeEntry));
    const node = store.view((tx) => tx.get('node', nodeId));
    if (server === undefined || node === undefined || !hasAbility(node, SINCE_0_11)) continue;
    for (const { volume, isReadable } of settingsVolumes(server)) {
      // Another program may keep its data there, and only a test starts it on files.
      const isRestored = plan.volumes.some((other) => placeOf(other).volume === volume);
      if (isRestored && server.program === undefined && one.snapshot?.kind === 'files') continue;
      if (isReadable && (await staysOn(nodeId, volume, plan, deps, signal))) continue;
      const found = await filesOf(volume, nodeId, plan, deps).catch(errorText);
      signal.throwIfAborted();
      copies.push(
        create(RestoredVolumeSchema, {
          place: { volume, nodeId, incoming: scratchName(`${volume}.${copies.length + 1}`, plan.id) },
          nodeName: one.nodeName,
          neededBy,
          hasScratch: true,
          refill: store.view((tx) => refillOf(tx, volume)),
          ...(typeof found === 'string' ? { lack: found } : { snapshot: found }),
        }),
      );
    }
  }
  return copies;
}

/** For the error of a job: the settings that its server did not get. Empty if it had all. */
export function missingSettings(restore: Restore, one: RestoredVolume): string {
  const missing = settingsFor(restore, one)
    .filter(({ lack, refill }) => lack !== '' && refill === RestoredVolume_Refill.NOTHING)
    .map((copy) => `volume ${placeOf(copy).volume} (${copy.lack})`);
  if (missing.length === 0) return '';
  return `; as on a new node, the server lacked the files of ${listOf(missing)}: if it needs them, back them up too`;
}

/** A project that is deployed on its node has bind mounts, which no backup covers. Without them, no test could pass. */
export function bindWarnings(
  tx: ReadTransaction,
  { request }: Restore,
  one: RestoredVolume,
  deps: RestoreDeps,
): string[] {
  const server = request?.mode === RestoreMode.TEST ? startedServer(tx, request, one, deps.judgeEntry) : undefined;
  const paths =
    server === undefined || (server.program === undefined && one.snapshot?.kind === 'files')
      ? []
      : boundSettings(server);
  if (paths.length === 0) return [];
  return [
    `warning: the test has used ${listOf(paths)} on ${one.nodeName}, which no backup has: keep a copy for a new node`,
  ];
}

/** Whether the service will continue with the files that the node has now. */
async function staysOn(
  nodeId: string,
  volume: string,
  { request, volumes }: SettingsPlanning,
  { store, replacer }: RestoreDeps,
  signal: AbortSignal,
): Promise<boolean> {
  const restored = volumes.find((one) => placeOf(one).volume === volume);
  const home = restored?.place?.nodeId ?? store.view((tx) => dataRecord(tx, volume))?.nodeId ?? nodeId;
  if (request.mode === RestoreMode.TEST || restored?.snapshot !== undefined || home !== nodeId) return false;
  return (await replacer.on(nodeId, volume, signal).ask({ case: 'inspect', value: true })).exists;
}

/** The snapshot for a copy, or why there is none. */
async function filesOf(
  volume: string,
  nodeId: string,
  plan: SettingsPlanning,
  deps: RestoreDeps,
): Promise<BackupSnapshot | string> {
  const { snapshot, alternative } = plan.volumes.find((one) => placeOf(one).volume === volume) ?? {};
  const files =
    [snapshot, alternative].find((one) => one?.kind === 'files') ?? (await newestFiles(volume, nodeId, plan, deps));
  if (files === undefined) return 'it has no backup job';
  return files.roomBytes > SETTINGS_MIB_MAX * 2 ** 20 ? `it has more than ${SETTINGS_MIB_MAX} MiB` : files;
}

async function newestFiles(
  volume: string,
  nodeId: string,
  { request, snapshotsIn }: SettingsPlanning,
  { store }: RestoreDeps,
): Promise<BackupSnapshot | undefined> {
  const source = store.view((tx) => sourceInStack(tx, volume, request));
  if (source === undefined) return undefined;
  const all = (await snapshotsIn(source.repository, nodeId)).filter(({ kind }) => kind === 'files');
  const series = source.settings ?? seriesInStack(request.stack, volume);
  const { snapshot } = chooseSnapshot(all, { volume, series, lineage: store.view(lineageOf), from: request.from });
  return create(BackupSnapshotSchema, snapshot);
}
