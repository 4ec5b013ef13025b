import { isDeepStrictEqual } from 'node:util';

import {
  BackupSnapshotSchema,
  containerOfSpec,
  create,
  noteNotice,
  plainNotice,
  RestoredVolume_Refill,
  RestoreMode,
  RestoreSchema,
  warningNotice,
  type DataLoss,
  type DataRecord,
  type Notice,
  type Restore,
  type RestoredVolume,
  type RestoreRequest,
  type TaskSpec,
} from '../../../api/index.js';
import { Code, invalid, isSwarmError, newId, refusal, sleep, SwarmError } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  checkNoSuccessor,
  checkUndoIsNewest,
  sharedNodeWarnings,
  successorWarnings,
} from '../../data/manager/index.js';
import { isRefilledByGroup, lossesOfFellows } from '../../data/model/fellow-volumes.js';
import {
  dataRecord,
  dataRecords,
  isVolumeName,
  nodeTrouble,
  scratchName,
  storageIn,
  undoCopy,
} from '../../data/model/index.js';
import {
  BACKUP_LOAD_LABEL,
  chooseSnapshot,
  isOfSameKey,
  lineageOf,
  seriesInStack,
  snapshotsOf,
  volumeMountsOf,
  wantedFor,
  withDumpOfOthers,
  type Snapshot,
} from '../model/index.js';
import { chooseForRestore, METHOD_NAMES } from '../model/restore-method.js';
import { listSnapshots, type RestoreDeps } from './restore-jobs.js';
import {
  checkStillLost,
  lossesOfRestore,
  newerCopyWarnings,
  withStateOfHome,
  withTimeOfReplacement,
} from './restore-losses.js';
import {
  checkGroups,
  choosePatroniFiles,
  partialGroupWarnings,
  replacesPatroni,
  withPatroniSteps,
} from './restore-members.js';
import { passwordWarnings } from './restore-passwords.js';
import { placeApart, placeReplacements, placeReturns, volumesOfStack, type Planning } from './restore-places.js';
import { checkAlone, isLeftToGroup, placeOf } from './restore-records.js';
import { planSettings, refillOf } from './restore-settings.js';
import {
  backedUpVolume,
  fillTask,
  sourceInStack,
  sourceOf,
  restoreTargetOf,
  volumesLeftFor,
} from './restore-sources.js';
import { chooseStandbys, withStandby } from './restore-standbys.js';
import { planStarts } from './restore-starts.js';
import { ServiceSnapshots, type VolumeBackups } from './service-snapshots.js';

/** The most volumes in one restore, because their jobs are created in one transaction. */
const VOLUMES_MAX = 32;

/** The least space that a restore leaves free on a disk: `reserve_kib_min` in `scripts/parts/space.sh`. */
const RESERVE_BYTES_MIN = 128 * 2 ** 20;

/**
 * How long a plan waits until each node is known to be up or down. That takes some heartbeats after an election or a
 * restore of the swarm.
 */
const NODES_KNOWN = { pollMs: 500, waitMsMax: 120_000 };

/**
 * Decides what a restore would do, and changes no volume. In turn it chooses the volumes, their nodes, their snapshots,
 * the trial starts, and the copies of settings volumes that the scratch servers need.
 */
export class RestorePlanner {
  readonly #plan: Planning;
  /** The snapshots of each repository that was listed for this plan. */
  readonly #listings: { readonly key: unknown; readonly snapshots: readonly Snapshot[] }[] = [];
  /** The volumes of the stack whose files are lost, for example with their node. */
  readonly #lost = new Set<string>();

  constructor(
    private readonly request: RestoreRequest,
    private readonly deps: RestoreDeps,
    private readonly signal: AbortSignal,
  ) {
    const obstaclesOn = deps.replacer.obstaclesOn.bind(deps.replacer);
    this.#plan = {
      id: newId(deps.random),
      request,
      nowMs: deps.clock.nowMs(),
      obstaclesOn,
      fullNodeIds: new Set(),
      standbys: new Map(),
      notices: [],
    };
  }

  async run(): Promise<{
    readonly restore: Restore;
    readonly notices: readonly Notice[];
    readonly losses: DataLoss[];
  }> {
    const { request, deps } = this;
    checkRequest(request);
    await this.#untilNodesAreKnown();
    const wanted = request.stack === '' ? [...new Set(request.volumes)] : await this.#wantedOfStack();
    await chooseStandbys(wanted, this.#plan, deps, this.signal);
    const volumes: RestoredVolume[] = [];
    for (const restored of await this.#placedWithRoom(wanted)) volumes.push(await this.#checked(restored));
    const [first] = volumes;
    if (request.from !== undefined && first !== undefined && volumes.every(({ lack }) => lack !== '')) {
      throw new SwarmError(Code.NOT_FOUND, `${placeOf(first).volume}: ${first.lack}`);
    }
    const affected = volumes.filter((restored) => this.#changes(restored));
    const switches = isSwitch(request);
    if (switches) deps.store.view((tx) => checkGroups(tx, request.mode, affected));
    const switched = switches ? affected.map((restored) => placeOf(restored).volume) : [];
    const copies = await deps.replacer.copiesOf(switched, this.signal);
    const isUndo = request.mode === RestoreMode.UNDO;
    const checkNewest = isUndo ? checkUndoIsNewest : checkNoSuccessor;
    for (const volume of switched) deps.store.view((tx) => checkNewest(tx, volume, copies));
    if (this.#lost.size > 0 && request.from === undefined) checkStillLost(affected, copies);
    const dated = isUndo ? affected.map((restored) => withTimeOfReplacement(restored, copies)) : affected;
    const changing = switches
      ? dated.map((restored) => withoutOutdatedFiles(withStateOfHome(restored, copies), this.#plan.id))
      : dated;
    this.#plan.notices.push(...this.#passwordWarnings(changing).map(warningNotice));
    if (request.mode === RestoreMode.REPLACE) {
      this.#plan.notices.push(...deps.store.view((tx) => partialGroupWarnings(tx, changing)));
      this.#plan.notices.push(...changing.flatMap((one) => newerCopyWarnings(one, copies)).map(warningNotice));
    }
    for (const { volume, homeId, nodeId, incoming } of switches ? changing.map(placeOf) : []) {
      const chosen = { nodeId, name: incoming || volume };
      const warnings = deps.store.view((tx) => [
        ...successorWarnings(tx, volume, copies, chosen),
        ...(isUndo && homeId !== nodeId ? sharedNodeWarnings(tx, nodeId, [volume]) : []),
      ]);
      this.#plan.notices.push(...warnings.map(warningNotice));
    }
    const restore = create(RestoreSchema, {
      id: this.#plan.id,
      request,
      volumes: deps.store.view((tx) =>
        planStarts(tx, request, withPatroniSteps(tx, request, changing), deps.judgeEntry),
      ),
    });
    const snapshotsIn = this.#snapshotsIn.bind(this);
    const settings = await planSettings({ ...restore, request, snapshotsIn }, deps, this.signal);
    const losses = deps.store.view((tx) => [
      ...lossesOfRestore(tx, request, restore.volumes, copies),
      ...lossesOfFellows(tx, switched),
    ]);
    return { restore: { ...restore, settings }, notices: this.#plan.notices, losses };
  }

  /**
   * Chooses the nodes and the snapshots. Only a snapshot tells how much space is needed, and a node has to list it. So
   * the choice is repeated for as long as it finds another node that is too full.
   */
  async #placedWithRoom(wanted: readonly string[]): Promise<readonly RestoredVolume[]> {
    const { fullNodeIds, notices } = this.#plan;
    const earlierNotices = notices.length;
    for (;;) {
      const volumes = await this.#withSources(this.deps.store.view((tx) => this.#placed(tx, wanted)));
      const full = (await this.#fullNodesOf(volumes)).find((id) => !fullNodeIds.has(id));
      if (full === undefined) return volumes;
      fullNodeIds.add(full);
      notices.splice(earlierNotices);
    }
  }

  #placed(tx: ReadTransaction, wanted: readonly string[]): readonly RestoredVolume[] {
    const { request } = this;
    const placed = PLACERS[request.mode](tx, wanted, this.#plan);
    if (placed.length > VOLUMES_MAX)
      throw refusal(`${placed.length} volumes are too many at once: name ${VOLUMES_MAX} at most`);
    checkAlone(tx, create(RestoreSchema, { request, volumes: placed }));
    if (isSwitch(request)) this.deps.replacer.checkTargets(tx, placed.map(placeOf));
    return placed;
  }

  /** The ids of the nodes that the plan has chosen for lost volumes, and that lack the space for their snapshots. */
  async #fullNodesOf(volumes: readonly RestoredVolume[]): Promise<readonly string[]> {
    if (this.request.nodeId !== '') return [];
    const lost = volumes.filter(({ isHomeLost, snapshot }) => isHomeLost && snapshot !== undefined);
    const full: string[] = [];
    for (const [nodeId, arriving] of Map.groupBy(lost, (restored) => placeOf(restored).nodeId)) {
      const neededBytes = arriving.reduce((sum, { snapshot }) => sum + Number(snapshot?.bytes), RESERVE_BYTES_MIN);
      const [incoming = ''] = arriving.map((restored) => placeOf(restored).incoming);
      const scratch = this.deps.replacer.on(nodeId, incoming, this.signal);
      const { freeBytes } = await scratch.ask({ case: 'measure', value: true });
      if (freeBytes !== undefined && freeBytes < neededBytes) full.push(nodeId);
    }
    return full;
  }

  #passwordWarnings(volumes: readonly RestoredVolume[]): readonly string[] {
    const { mode } = this.request;
    if (mode !== RestoreMode.REPLACE && mode !== RestoreMode.UNDO) return [];
    const listed = this.#listings.flatMap(({ snapshots }) => snapshots);
    return volumes.flatMap((restored) => {
      const series = listed.filter(
        ({ host, path }) => host === restored.snapshot?.host && path === restored.snapshot.path,
      );
      return this.deps.store.view((tx) => passwordWarnings(tx, restored, series));
    });
  }

  async #withSources(placed: readonly RestoredVolume[]): Promise<readonly RestoredVolume[]> {
    const isUndo = this.request.mode === RestoreMode.UNDO;
    const fromStandbys = placed.flatMap((restored) => withStandby(restored, this.#plan) ?? []);
    const others = await new ServiceSnapshots(this.#plan, {
      store: this.deps.store,
      choose: (restored, id) => (isUndo ? this.#withEarlierFiles(restored) : this.#withSnapshot(restored, id)),
      backupsOf: (volume, nodeId) => this.#backupsOf(volume, nodeId),
    }).choose(placed.filter((restored) => withStandby(restored, this.#plan) === undefined));
    return [...fromStandbys, ...others];
  }

  async #backupsOf(volume: string, nodeId: string): Promise<VolumeBackups> {
    const { request } = this;
    const { store } = this.deps;
    let all: readonly Snapshot[] = [];
    try {
      const { repository, settings } = store.view((tx) => sourceOf(tx, volume, request.repository));
      const series = settings ?? seriesInStack(request.stack, volume);
      const selector = { volume, series, lineage: store.view(lineageOf), from: request.from };
      const listed = await this.#snapshotsIn(repository, nodeId);
      const related = snapshotsOf(listed, volume, series);
      all = listed.filter((snapshot) => isOfSameKey(snapshot, related, selector));
      return { all, newest: chooseSnapshot(listed, selector).snapshot };
    } catch (error) {
      // An undo ignores errors of the repository, because it must work without one.
      const mayIgnore = request.mode === RestoreMode.UNDO && isSwarmError(error) && !this.signal.aborted;
      if (mayIgnore || isSwarmError(error, Code.NOT_FOUND)) return { all };
      throw error;
    }
  }

  /** Whether the volume stays in the plan. A volume without a snapshot stays only if its files are lost. */
  #changes(restored: RestoredVolume): boolean {
    const { volume, homeId, nodeId } = placeOf(restored);
    if (restored.lack === '' || restored.isHomeLost || this.#lost.has(volume)) return true;
    if (homeId !== nodeId)
      throw refusal(`${volume} would lose its files by going to ${restored.nodeName}: ${restored.lack}`);
    this.#plan.notices.push(plainNotice(`${volume} stays as it is: ${restored.lack}`));
    return false;
  }

  async #untilNodesAreKnown(): Promise<void> {
    const { store, clock } = this.deps;
    const isUnknown = (tx: ReadTransaction): boolean =>
      [this.request, ...dataRecords(tx)].some(({ nodeId }) => nodeTrouble(tx.get('node', nodeId)) === 'not connected');
    for (let ms = 0; ms < NODES_KNOWN.waitMsMax && store.view(isUnknown); ms += NODES_KNOWN.pollMs) {
      await sleep(clock, NODES_KNOWN.pollMs, this.signal);
    }
  }

  /** The volumes that `--stack` stands for. */
  async #wantedOfStack(): Promise<readonly string[]> {
    const { request, deps, signal } = this;
    const records = deps.store.view((tx) => volumesOfStack(tx, request.stack));
    if (request.mode === RestoreMode.UNDO) return lastReplaced(records, request.stack);
    const wanted: string[] = [];
    for (const record of records) {
      const { volume } = record;
      const hasSource = deps.store.view((tx) => sourceInStack(tx, volume, request)) !== undefined;
      const isTest = request.mode === RestoreMode.TEST;
      if (!isTest && (await deps.replacer.isLost(record, signal))) this.#lost.add(volume);
      const isAskedFor = isTest || request.from !== undefined;
      if (this.#lost.has(volume) || (isAskedFor && hasSource)) wanted.push(volume);
      else
        this.#plan.notices.push(
          plainNotice(`${volume} ${isAskedFor ? 'has no backup' : 'is not lost'}, and stays as it is`),
        );
    }
    return wanted;
  }

  /**
   * Chooses the volume's snapshot. If a volume that the user has not named has no snapshot, that is no error: the
   * reason is returned in its field `lack`.
   */
  async #withSnapshot(restored: RestoredVolume, id: string | undefined): Promise<RestoredVolume> {
    const { request, deps } = this;
    const { volume, nodeId } = placeOf(restored);
    const isNamed = request.volumes.includes(volume);
    const mayLack = !isNamed && request.mode === RestoreMode.REPLACE;
    const lacking = (lack: string): RestoredVolume => ({
      ...restored,
      place: { ...placeOf(restored), incoming: '' },
      lack,
      hasScratch: false,
    });
    const isOnlyLost = mayLack && request.from === undefined;
    if (isOnlyLost && deps.store.view((tx) => isRefilledByGroup(tx, volume, this.#lost))) {
      return { ...lacking('the other members of its group have its data'), refill: RestoredVolume_Refill.GROUP };
    }
    const backedUp = deps.store.view((tx) => backedUpVolume(tx, request, volume));
    const source = deps.store.view((tx) =>
      isNamed ? sourceOf(tx, backedUp, request.repository) : sourceInStack(tx, backedUp, request),
    );
    if (source === undefined) return lacking('it has no backup job');
    const used = source.settings?.volume ?? backedUp;
    if (request.mode === RestoreMode.REPLACE && used !== backedUp) {
      if (mayLack) return lacking('it has no backup job');
      throw refusal(`the stack now uses volume ${used} in the place of ${volume}: name that one`);
    }
    if (request.mode === RestoreMode.REPLACE && !deps.store.view((tx) => isPlain(tx, volume))) {
      if (mayLack) return lacking('it has a driver or options, so only --as can restore it');
      throw refusal(`volume ${volume} has a driver or options: restore a copy with --as NAME`);
    }
    const all = await this.#snapshotsIn(source.repository, nodeId);
    const lineage = deps.store.view(lineageOf);
    try {
      const series = source.settings ?? seriesInStack(request.stack, backedUp);
      const target = deps.store.view((tx) => restoreTargetOf(tx, used, source.job, nodeId));
      const method = METHOD_NAMES[request.method];
      const left = isNamed ? deps.store.view((tx) => volumesLeftFor(tx, used)) : [];
      const selector = withDumpOfOthers(
        all,
        { volume: backedUp, series, lineage, id, from: request.from, method },
        left,
      );
      if (selector.volume !== backedUp) {
        this.#plan.notices.push(
          plainNotice(`the dump is of ${selector.volume}, which the service of ${volume} has left`),
        );
      }
      const { snapshot, alternative, notices, ...rest } = deps.store.view((tx) =>
        replacesPatroni(tx, request, volume)
          ? choosePatroniFiles(tx, request, all, selector)
          : chooseForRestore(all, selector, target, isNamed),
      );
      const chosen = {
        ...restored,
        ...rest,
        notices: [...notices],
        snapshot: create(BackupSnapshotSchema, snapshot),
        alternative: alternative && create(BackupSnapshotSchema, alternative),
      };
      deps.store.view((tx) => fillTask(tx, request, chosen, deps.judgeEntry));
      if (source.settings?.load !== undefined && !['files', 'custom'].includes(snapshot.kind)) {
        this.#plan.notices.push(
          noteNotice(
            `the command in ${BACKUP_LOAD_LABEL} loads this ${snapshot.kind} dump of ${volume}; for the built-in load, deploy without that label`,
          ),
        );
      }
      return chosen;
    } catch (error) {
      if (mayLack && isSwarmError(error, Code.NOT_FOUND)) return lacking(error.message);
      throw error;
    }
  }

  /**
   * Lists each repository only once for a plan. The jobs of a stack mostly share a repository, and differ only in their
   * `BACKUP_` variables, so the key of the cache leaves those out.
   */
  async #snapshotsIn(repository: TaskSpec, nodeId: string): Promise<readonly Snapshot[]> {
    const { secrets, mounts, env = [] } = containerOfSpec(repository) ?? {};
    const key = {
      secrets,
      mounts,
      env: env.filter((entry) => !entry.startsWith('BACKUP_')),
      networks: repository.networks,
    };
    const known = this.#listings.find((listing) => isDeepStrictEqual(listing.key, key));
    const wanted = wantedFor(this.request.snapshot);
    const snapshots = known?.snapshots ?? (await listSnapshots(repository, { nodeId, wanted }, this.deps, this.signal));
    this.#listings.push({ key, snapshots });
    return snapshots;
  }

  /** For an undo: checks that the node still has the files that the last restore has replaced. */
  async #withEarlierFiles(restored: RestoredVolume): Promise<RestoredVolume> {
    const { volume, nodeId, incoming } = placeOf(restored);
    const { exists, stamp } = await this.deps.replacer.on(nodeId, incoming || volume, this.signal).stamp();
    const { stampId = '' } = this.deps.store.view((tx) => undoCopy(dataRecord(tx, volume))) ?? {};
    if (exists && (stampId === '' || stamp?.id === stampId)) return restored;
    // A volume that had no files before the restore has nothing to go back to. That is no error if it is only included
    // because of other volumes.
    if (!exists && stampId === '' && incoming === '' && !this.request.volumes.includes(volume)) return restored;
    throw new SwarmError(Code.NOT_FOUND, `the earlier files of ${volume} were removed from ${restored.nodeName}`);
  }

  /** Checks that the node can swap the volume's files, and records whether it already has a volume of that name. */
  async #checked(restored: RestoredVolume): Promise<RestoredVolume> {
    const { mode } = this.request;
    if (mode === RestoreMode.COPY || mode === RestoreMode.TEST) return restored;
    const { replacer } = this.deps;
    const { volume, nodeId, incoming } = placeOf(restored);
    const { exists } = await replacer.check(placeOf(restored), this.signal);
    if (restored.snapshot !== undefined) {
      const { freeBytes } = await replacer.on(nodeId, incoming, this.signal).ask({ case: 'measure', value: true });
      if (freeBytes === undefined) {
        throw refusal(
          `swarmd on ${restored.nodeName} cannot reach its engine's directory: restore a copy with --as NAME`,
        );
      }
    }
    const mayGetSentFiles = restored.lack !== '' && !isLeftToGroup(restored);
    const refill = mayGetSentFiles ? this.deps.store.view((tx) => refillOf(tx, volume)) : restored.refill;
    return { ...restored, hasFiles: exists, refill };
  }
}

/** The function that chooses the nodes in each mode. */
const PLACERS = {
  [RestoreMode.REPLACE]: placeReplacements,
  [RestoreMode.COPY]: placeApart,
  [RestoreMode.TEST]: placeApart,
  [RestoreMode.UNDO]: placeReturns,
};

/**
 * Has the files set aside that a member would find on its new node. With them it would claim its old place in the
 * group, although it has forgotten its later writes and votes. etcd then crashes at every start.
 */
function withoutOutdatedFiles(restored: RestoredVolume, restoreId: string): RestoredVolume {
  const place = placeOf(restored);
  const isOutdated = restored.hasFiles && place.nodeId !== place.homeId && !place.isHomeRejoined;
  if (!isLeftToGroup(restored) || !isOutdated) return restored;
  return { ...restored, place: { ...place, incoming: scratchName(place.volume, restoreId) } };
}

/** Whether the services get other files, as opposed to a copy or a test. */
function isSwitch({ mode }: RestoreRequest): boolean {
  return mode === RestoreMode.REPLACE || mode === RestoreMode.UNDO;
}

function checkRequest({ volumes, stack, mode, copy, snapshot }: RestoreRequest): void {
  if (!(mode in PLACERS)) throw invalid(`mode: ${mode} is unknown`);
  if ((stack === '') === (volumes.length === 0)) throw invalid('name volumes, or else a stack with --stack');
  const wrong = volumes.find((volume) => !isVolumeName(volume));
  if (wrong !== undefined) throw invalid(`volume ${wrong}: must be a name such as shop_pg, not a path`);
  if (volumes.length !== 1 && mode === RestoreMode.COPY) throw invalid('--as: name exactly one volume');
  if (volumes.length === 0 && snapshot !== undefined) throw invalid('--snapshot: name the volumes');
  if (mode === RestoreMode.COPY && !isVolumeName(copy)) throw invalid('copy: must be the name of a volume');
}

/** The volumes of the stack whose files a restore has replaced. */
function lastReplaced(records: readonly DataRecord[], stack: string): readonly string[] {
  const replaced = records.filter((record) => record.undo !== undefined);
  const [first, ...others] = new Set(replaced.map((record) => record.undo?.restoreId));
  const volumes = replaced.map(({ volume }) => volume);
  if (first === undefined) throw refusal(`no restore has replaced files of stack ${stack}`);
  if (others.length === 0) return volumes;
  throw refusal(
    `several restores have replaced files of stack ${stack}: name those of ${volumes.join(', ')} that go back`,
  );
}

/** Whether all services mount the volume without a driver and without options. */
function isPlain(tx: ReadTransaction, volume: string): boolean {
  const users = tx.find('service', by.mountSource(volume));
  return users
    .filter(({ spec }) => volumeMountsOf(spec?.task).some(({ source }) => source === volume))
    .every((service) => storageIn(service, volume) === 'plain');
}
