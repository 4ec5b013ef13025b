// A scratch server may need configuration from other volumes of its service, which are called settings volumes. This
// file plans copies of them, and tells what a volume without a snapshot gets from the files of its Compose project.
import {
  BackupSnapshotSchema,
  containerOfSpec,
  create,
  RestoredVolume_Refill,
  RestoredVolumeSchema,
  RestoreMode,
  stackOf,
  warningNotice,
  type BackupSnapshot,
  type Notice,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type TaskSpec,
} from '../../../api/index.js';
import { errorText, listOf } from '../../../base/index.js';
import { runsSwarmd } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataRecord, scratchName } from '../../data/model/index.js';
import { indexOfPacked, partsOf } from '../../data/model/sent-files.js';
import { folderOfVolume } from '../../folders/model/folder-names.js';
import { chooseSnapshot, lineageOf, seriesInStack, type Snapshot } from '../model/index.js';
import { boundSettings, settingsVolumes } from '../model/scratch-mounts.js';
import type { RestoreDeps } from './restore-jobs.js';
import { placeOf, settingsFor } from './restore-records.js';
import { sourceInStack, scratchServerService } from './restore-sources.js';

/**
 * The largest volume that is copied as a settings volume. A larger one probably holds data, and is too costly to
 * download for each test.
 */
const SETTINGS_MIB_MAX = 256;

const { NOTHING, SENT_FILES, SETTING } = RestoredVolume_Refill;

/** The largest project file that counts as a configuration file. Unpacking a larger one would block the leader. */
const SETTING_BYTES_MAX = 2 ** 20;

interface SettingsPlanning extends Pick<Restore, 'id' | 'volumes'> {
  readonly request: RestoreRequest;
  readonly snapshotsIn: (repository: TaskSpec, nodeId: string) => Promise<readonly Snapshot[]>;
}

/**
 * Plans the copies of settings volumes for the scratch servers of a restore. Each scratch server gets its own copies,
 * because an entrypoint may rewrite its configuration, and that must not change the restored files.
 */
export async function planSettings(
  plan: SettingsPlanning,
  deps: RestoreDeps,
  signal: AbortSignal,
): Promise<RestoredVolume[]> {
  const { store, judgeEntry } = deps;
  const copies: RestoredVolume[] = [];
  for (const restored of plan.volumes) {
    const { nodeId, volume: neededBy } = placeOf(restored);
    const server = store.view((tx) => scratchServerService(tx, plan.request, restored, judgeEntry));
    const node = store.view((tx) => tx.get('node', nodeId));
    if (server === undefined || node === undefined || !runsSwarmd(node)) continue;
    for (const { volume, isReadable } of settingsVolumes(server)) {
      // A program that is no known database uses the restored volume itself, not a copy, because it may keep data
      // there. That is safe, because only a test starts such a program on restored files.
      const isRestored = plan.volumes.some((other) => placeOf(other).volume === volume);
      if (isRestored && server.program === undefined && restored.snapshot?.kind === 'files') continue;
      if (isReadable && (await staysOn(nodeId, volume, plan, deps, signal))) continue;
      const found = await filesOf(volume, nodeId, plan, deps).catch(errorText);
      signal.throwIfAborted();
      copies.push(
        create(RestoredVolumeSchema, {
          place: { volume, nodeId, incoming: scratchName(`${volume}.${copies.length + 1}`, plan.id) },
          nodeName: restored.nodeName,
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

/** The end of a failed job's error: which settings volumes its scratch server has lacked. Empty if it had all. */
export function missingSettings(restore: Restore, restored: RestoredVolume): string {
  const missing = settingsFor(restore, restored)
    .filter(({ lack, refill }) => lack !== '' && refill === RestoredVolume_Refill.NOTHING)
    .map((copy) => `volume ${placeOf(copy).volume} (${copy.lack})`);
  if (missing.length === 0) return '';
  return `; as on a new node, the server lacked the files of ${listOf(missing)}: if it needs them, back them up too`;
}

/**
 * Warns that a test's scratch server has read bind mounts, which no backup covers. The test gets these mounts all the
 * same, because a project that is deployed from its own node needs them, and could never pass otherwise.
 */
export function bindWarnings(
  tx: ReadTransaction,
  { request }: Restore,
  restored: RestoredVolume,
  deps: RestoreDeps,
): Notice[] {
  const server =
    request?.mode === RestoreMode.TEST ? scratchServerService(tx, request, restored, deps.judgeEntry) : undefined;
  const isUnknownProgram = server?.program === undefined && restored.snapshot?.kind === 'files';
  const paths = server === undefined || isUnknownProgram ? [] : boundSettings(server);
  if (paths.length === 0) return [];
  return [
    warningNotice(
      `the test has used ${listOf(paths)} on ${restored.nodeName}, which no backup has: keep a copy for a new node`,
    ),
  ];
}

/** Whether the settings volume is on this node and keeps its files after the restore, so that no copy is needed. */
async function staysOn(
  nodeId: string,
  volume: string,
  { request, volumes }: SettingsPlanning,
  { store, replacer }: RestoreDeps,
  signal: AbortSignal,
): Promise<boolean> {
  const planned = volumes.find((restored) => placeOf(restored).volume === volume);
  const home = planned?.place?.nodeId ?? store.view((tx) => dataRecord(tx, volume))?.nodeId ?? nodeId;
  if (request.mode === RestoreMode.TEST || planned?.snapshot !== undefined || home !== nodeId) return false;
  return (await replacer.on(nodeId, volume, signal).ask({ case: 'inspect', value: true })).exists;
}

/** The snapshot from which a settings volume is copied, or else the reason why there is none. */
async function filesOf(
  volume: string,
  nodeId: string,
  plan: SettingsPlanning,
  deps: RestoreDeps,
): Promise<BackupSnapshot | string> {
  const { snapshot, alternative } = plan.volumes.find((restored) => placeOf(restored).volume === volume) ?? {};
  const files =
    [snapshot, alternative].find((candidate) => candidate?.kind === 'files') ??
    (await newestFiles(volume, nodeId, plan, deps));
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

/**
 * What a new, empty volume of this name gets at its first task's start, from the project files sent by a deployment.
 */
export function refillOf(tx: ReadTransaction, volume: string): RestoredVolume_Refill {
  for (const { spec } of tx.find('service', by.mountSource(volume))) {
    const container = containerOfSpec(spec?.task);
    if (container === undefined) continue;
    const data = partsOf(container, volume, 'once');
    const settings = partsOf(container, volume, 'always');
    if (data.length + settings.length === 0) continue;
    const isFile = folderOfVolume(stackOf(spec) ?? '', volume)?.kind === 'file';
    if (!isFile || settings.length !== 1) return SENT_FILES;
    const archive = tx.get('secret', settings[0]?.secretId ?? '')?.spec?.data;
    const [file] = (archive && indexOfPacked(archive, SETTING_BYTES_MAX)) ?? [];
    if (!file) return SENT_FILES;
    // An empty file, such as acme.json, is a placeholder for what its service writes.
    if (file.size === 0) return NOTHING;
    // A file that git does not track, such as db.json, may be a placeholder too, and so does not count as
    // configuration.
    return file.isTracked === false && file.isForced !== true ? SENT_FILES : SETTING;
  }
  return NOTHING;
}
