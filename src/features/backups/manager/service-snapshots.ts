import {
  BackupSnapshotSchema,
  create,
  nameOf,
  noteNotice,
  RestoreMethod,
  RestoreMode,
  warningNotice,
  type Notice,
  type RestoredVolume,
} from '../../../api/index.js';
import { argv, commandLine, listOf, refusal, type SwarmError } from '../../../base/index.js';
import type { Store } from '../../../store/index.js';
import { areReplacedFilesDeleted, dataRecord } from '../../data/model/index.js';
import { databaseParts } from '../model/database-parts.js';
import { serverOf, type DatabaseServer } from '../model/database-server.js';
import { shortId, type Snapshot } from '../model/index.js';
import { interchangeableVolumes } from '../model/member-volumes.js';
import { otherVolumes } from '../model/service-volumes.js';
import { placeApart, type Planning } from './restore-places.js';
import { placeOf, withNotice } from './restore-records.js';
import { sourceInStack } from './restore-sources.js';

/** The snapshots of one volume. */
export interface VolumeBackups {
  /** Includes the snapshots of the same volume in other stacks and swarms. */
  readonly all: readonly Snapshot[];
  readonly newest?: Snapshot;
}

interface ChoiceDeps {
  readonly store: Store;
  /** Chooses the snapshot for one volume, without regard to the others. Without an id, it takes the newest backup. */
  readonly choose: (restored: RestoredVolume, id: string | undefined) => Promise<RestoredVolume>;
  readonly backupsOf: (volume: string, nodeId: string) => Promise<VolumeBackups>;
}

/**
 * Chooses matching snapshots for the volumes of each service. A test adds the further volumes that it needs. A real
 * restore never replaces more than the user has asked for, so it warns or refuses instead.
 */
export class ServiceSnapshots {
  readonly #volumes = new Map<string, RestoredVolume>();
  /** The volume to which the snapshot in `--snapshot` belongs, and the id of that snapshot's instant. */
  #named: { readonly volume: string; readonly together: string } | undefined;

  constructor(
    private readonly plan: Planning,
    private readonly deps: ChoiceDeps,
  ) {}

  async choose(placed: readonly RestoredVolume[]): Promise<readonly RestoredVolume[]> {
    for (const restored of placed) this.#put(restored);
    this.#named = await this.#findNamed(placed);
    if (this.plan.request.mode !== RestoreMode.COPY) for (const restored of placed) await this.#includeOthers(restored);
    // The main volumes of databases are handled first, because their snapshots determine those of their parts, such as
    // a WAL volume. Parts are excluded, because their mount paths may look like those of a database too.
    const parts = [...this.#volumes.keys()].flatMap((volume) => databaseParts(this.#serverOf(volume)).volumes);
    const isDatabase = (volume: string): number =>
      Number(this.#serverOf(volume)?.program !== undefined && !parts.includes(volume));
    for (const volume of [...this.#volumes.keys()].sort((a, b) => isDatabase(b) - isDatabase(a))) {
      const restored = this.#volumes.get(volume);
      if (restored === undefined || restored.snapshot !== undefined) continue;
      this.#put(await this.#withParts(await this.deps.choose(restored, await this.#idFor(restored))));
    }
    const notices = [...this.#volumes.values()].flatMap((restored) => this.#warningsFor(restored));
    this.plan.notices.push(...new Map(notices.map((notice) => [notice.text, notice])).values());
    return [...this.#volumes.values()];
  }

  /** Finds the volume to which `--snapshot` belongs. */
  async #findNamed(placed: readonly RestoredVolume[]) {
    const { snapshot: id = 'latest', volumes } = this.plan.request;
    if (id === 'latest') return undefined;
    for (const { volume, nodeId } of placed.map(placeOf).filter((place) => volumes.includes(place.volume))) {
      const found = (await this.deps.backupsOf(volume, nodeId)).all.find((snapshot) =>
        snapshot.id.startsWith(id.toLowerCase()),
      );
      if (found !== undefined) return { volume, together: found.together };
    }
    return { volume: volumes[0] ?? '', together: '' };
  }

  /**
   * With `--snapshot`, the id of the snapshot for this volume: the named one, or the volume's own of the same instant.
   */
  async #idFor(restored: RestoredVolume): Promise<string | undefined> {
    const { volume, nodeId } = placeOf(restored);
    const { snapshot: id, volumes } = this.plan.request;
    const named = this.#named;
    if (named === undefined) return undefined;
    const sharing = [volume, ...this.deps.store.view((tx) => interchangeableVolumes(tx, volume))];
    if (sharing.includes(named.volume)) return id;
    const files = await this.#filesAt(named.together, volume, nodeId);
    if (files !== undefined || !volumes.includes(volume)) return files?.id;
    throw refusal(`--snapshot ${id}: volume ${volume} has no snapshot of the same instant: restore it on its own`);
  }

  /**
   * If this volume holds a part of a database, such as its WAL, adds the database's main volume through `#include`. A
   * test also adds the volumes that were backed up at the same instant.
   */
  async #includeOthers(restored: RestoredVolume): Promise<void> {
    const { volume, nodeId } = placeOf(restored);
    const { mode, method } = this.plan.request;
    const server = this.#serverOf(volume);
    const isTest = mode === RestoreMode.TEST;
    if (server === undefined) return;
    for (const other of mode === RestoreMode.UNDO ? this.#restoredWith(server) : otherVolumes(server)) {
      if (this.#volumes.has(other)) continue;
      const database = this.#serverOf(other);
      const job = this.#jobOf(other);
      const newest = database?.program && job && (await this.deps.backupsOf(other, nodeId)).newest;
      if (databaseParts(database, newest).volumes.includes(volume)) {
        if (!isTest || newest !== undefined) this.#include(other, restored, [other, volume]);
      } else if (isTest && method !== RestoreMethod.DUMP && job && job.test === this.#jobOf(volume)?.test) {
        const { together = '' } = this.#named ?? (await this.deps.backupsOf(volume, nodeId)).newest ?? {};
        if (await this.#filesAt(together, other, nodeId)) this.#include(other, restored, []);
      }
    }
  }

  /**
   * Handles the volumes with further parts of a database, such as its WAL. They get their snapshots of the same instant
   * as the main volume. If there are none, the dump is chosen, whose load fills all these volumes.
   */
  async #withParts(restored: RestoredVolume): Promise<RestoredVolume> {
    const { volume, nodeId } = placeOf(restored);
    const { snapshot, alternative } = restored;
    const { request } = this.plan;
    const server = this.#serverOf(volume);
    const isPartOfUndo =
      request.mode === RestoreMode.UNDO &&
      server?.program &&
      this.#restoredWith(server).some((name) => !this.#volumes.has(name));
    if (snapshot === undefined && !isPartOfUndo) return restored;
    const { volumes: names, outside } = databaseParts(
      server,
      snapshot ?? (await this.deps.backupsOf(volume, nodeId)).newest,
    );
    if (names.length + outside.length === 0) return restored;
    if (request.mode === RestoreMode.COPY) {
      const warning = warningNotice(
        `the copy lacks the database's files in ${listOf([...names, ...outside], Infinity)}`,
      );
      return withNotice(restored, warning);
    }
    const files = new Map<string, Snapshot | undefined>();
    for (const name of names) files.set(name, await this.#filesAt(snapshot?.together ?? '', name, nodeId));
    const missing = [...names.filter((name) => files.get(name) === undefined), ...outside];
    if (snapshot?.kind === 'files' && missing.length > 0) {
      if (alternative !== undefined && request.method !== RestoreMethod.FILES && this.#named === undefined) {
        return this.#withParts(await this.deps.choose(restored, alternative.id));
      }
      // A snapshot with neither `needs` nor a dump was taken while the database was stopped, and is accepted as it is.
      if (snapshot.needs.length > 0 || alternative !== undefined) throw incomplete(restored, missing);
      return restored;
    }
    for (const name of names) {
      const part = this.#include(name, restored, [volume, ...names]);
      if (snapshot?.kind === 'files') this.#put({ ...part, snapshot: create(BackupSnapshotSchema, files.get(name)) });
      else if (snapshot !== undefined) this.#put({ ...part, snapshot, loadedWith: volume });
    }
    return missing.length > 0 ? { ...restored, alternative: undefined } : restored;
  }

  /**
   * Adds a volume to a test, on the node of `beside`. Throws for any other restore that does not have the volume yet.
   * @param database the names of all volumes of the database, for the error message.
   */
  #include(volume: string, beside: RestoredVolume, database: readonly string[]): RestoredVolume {
    const known = this.#volumes.get(volume);
    const { request } = this.plan;
    if (known !== undefined) return known;
    if (request.mode !== RestoreMode.TEST) {
      const command = this.#commandFor([...this.#volumes.keys(), ...database]);
      throw refusal(
        `one database has its files in ${listOf(database, Infinity)}, and a restore of only a part would break it: name them all, as in ${command}`,
      );
    }
    const plan = { ...this.plan, request: { ...request, nodeId: placeOf(beside).nodeId } };
    const [added = beside] = this.deps.store.view((tx) => placeApart(tx, [volume], plan));
    this.#put(added);
    return added;
  }

  #warningsFor(restored: RestoredVolume): readonly Notice[] {
    const { volume } = placeOf(restored);
    const { mode } = this.plan.request;
    const server = this.#serverOf(volume);
    if (server === undefined || restored.lack !== '' || mode === RestoreMode.COPY || mode === RestoreMode.TEST)
      return [];
    const others =
      mode === RestoreMode.UNDO ? this.#restoredWith(server) : otherVolumes(server).filter((name) => this.#jobOf(name));
    const all = [volume, ...others].sort();
    const left = all.filter((name) => !this.#volumes.has(name));
    const service = `service ${nameOf(server.service)}`;
    if (left.length > 0) {
      const part = `this restores only a part of ${service}, which keeps the current files of ${listOf(left, Infinity)}`;
      const pruned = mode === RestoreMode.UNDO ? left.filter((name) => this.#isUndoPruned(name)) : [];
      const rest =
        pruned.length > 0
          ? `the earlier files of ${listOf(pruned, Infinity)} were removed`
          : `for all, run ${this.#commandFor(all)}`;
      return [warningNotice(`${part}: ${rest}`)];
    }
    const snapshots = all.flatMap((name) => this.#volumes.get(name)?.snapshot ?? []);
    const instants = new Set(snapshots.map(({ kind, together, id }) => (kind === 'files' && together) || id));
    return instants.size > 1 ? [noteNotice(`the snapshots for ${service} do not show the same instant`)] : [];
  }

  #isUndoPruned(volume: string): boolean {
    return this.deps.store.view((tx) => areReplacedFilesDeleted(dataRecord(tx, volume)));
  }

  /** The other volumes of the service that the volume's last restore has replaced too. */
  #restoredWith(server: DatabaseServer): readonly string[] {
    const lastRestore = (name: string) => this.deps.store.view((tx) => dataRecord(tx, name))?.undo?.restoreId;
    return otherVolumes(server).filter((name) => lastRestore(name) === lastRestore(server.volume));
  }

  /** The volume's snapshot of files with this `together` id, which the snapshots of one instant share. */
  async #filesAt(instant: string, volume: string, nodeId: string): Promise<Snapshot | undefined> {
    if (instant === '') return undefined;
    const { all } = await this.deps.backupsOf(volume, nodeId);
    return all.find(({ together, kind, state }) => together === instant && kind === 'files' && state === 'complete');
  }

  #commandFor(volumes: readonly string[]): string {
    const { mode, snapshot, from } = this.plan.request;
    return commandLine([
      ...argv`swarmctl data restore ${[...new Set(volumes)]}`,
      ...(mode === RestoreMode.UNDO ? ['--undo'] : []),
      ...(snapshot === undefined ? [] : ['--snapshot', snapshot]),
      ...(from === undefined ? [] : ['--from', from]),
    ]);
  }

  #put(restored: RestoredVolume): void {
    this.#volumes.set(placeOf(restored).volume, restored);
  }

  #serverOf(volume: string): DatabaseServer | undefined {
    return this.deps.store.view((tx) => serverOf(tx, volume));
  }

  #jobOf(volume: string) {
    return this.deps.store.view((tx) => sourceInStack(tx, volume, this.plan.request))?.settings;
  }
}

function incomplete(restored: RestoredVolume, missing: readonly string[]): SwarmError {
  const remedy = restored.alternative === undefined ? 'choose another snapshot' : 'restore its dump with --method dump';
  return refusal(
    `the database in snapshot ${shortId(restored.snapshot as Snapshot)} of ${placeOf(restored).volume} needs the files that ${listOf(missing, Infinity)} had at the same instant, and no snapshot has them: ${remedy}`,
  );
}
