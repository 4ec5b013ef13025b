import type { LocalVolume, LocalVolumes, OpenVolume } from '../../../agent/exec/index.js';
import type { VolumeCopy } from '../../../api/index.js';
import { Code, refusal, SwarmError, type Clock } from '../../../base/index.js';
import {
  asideName,
  DATA_MOVE_LABEL,
  DIRECTORY_LABEL,
  isAsideName,
  judgeDeletion,
  oldCopyLabels,
  STANDBY_OF_LABEL,
  standbyName,
} from '../model/index.js';
import { otherWritesTo } from './other-writes.js';

/** Reports how many bytes a step of a copy has read so far. */
export type Progress = (step: string, bytes: number) => Promise<void>;

/**
 * Receives one volume on the target node of a move. Engines cannot rename volumes, so two extra volumes make the copy a
 * transaction that survives a crash at any point:
 * - The mark, `NAME.swarmkit-incomplete`, exists until the copy is kept or undone.
 * - The spare, `NAME.swarmkit-replaced`, holds the files that the copy replaces. It is complete before the mark exists.
 *
 * Two kinds of files must not be deleted: replaced files that others may have written to, and a partial copy that a
 * container has used. They end up in an old copy, which is a volume for files that are set aside. That volume is
 * created as soon as the need is known, and stays empty until `settle` fills it. So its existence records the decision,
 * even across a crash. All these volumes have a label with the id of the move.
 */
export class IncomingVolume {
  readonly #mark: string;
  readonly #spare: string;
  readonly #standby: string;

  constructor(
    private readonly name: string,
    private readonly volumes: LocalVolumes,
    private readonly progress: Progress,
    private readonly clock: Pick<Clock, 'nowMs'>,
    private readonly signal: AbortSignal,
  ) {
    this.#mark = `${name}.swarmkit-incomplete`;
    this.#spare = `${name}.swarmkit-replaced`;
    this.#standby = standbyName(name);
  }

  /** Writes the archive into the volume. Returns the digest of the files as they are read back from there. */
  async receive(copy: VolumeCopy, archive: AsyncIterable<Uint8Array>): Promise<string> {
    await this.#prepare(copy);
    return this.#fill(this.name, archive);
  }

  /** Creates the empty volume, and the standby that gets the round of the move unless there is one. */
  async reserve(copy: VolumeCopy): Promise<void> {
    const { name, volumes, signal } = this;
    await this.#prepare(copy);
    const fingerprint = await volumes.fingerprint(name, signal);
    await volumes.stamps.write(name, { id: `${copy.moveId}.empty`, movedTo: '', fingerprint }, signal);
    if ((await volumes.inspect(this.#standby, signal)) === undefined)
      await this.#create(this.#standby, { [STANDBY_OF_LABEL]: copy.stack }, copy.moveId);
  }

  /** Gives the reserved volume the files of the standby. The stamp says so first, since an undo must return them. */
  async takeStandby(moveId: string): Promise<void> {
    const { name, volumes, signal } = this;
    const reserved = await volumes.inspect(name, signal);
    const held = await volumes.standbys?.look(this.#standby, false, signal);
    if (moveOf(reserved) !== moveId || held?.round.id !== moveId || held.error !== undefined)
      throw refusal(`another program has removed the copy of ${name} during the move: try again`);
    const [user] = reserved?.users ?? [];
    if (user !== undefined || (await otherWritesTo(name, volumes, signal)) !== 'none') {
      await this.#reserveOldCopy(user?.name ?? 'of another program');
      throw usedDuringMove(user?.name ?? 'of another program', name);
    }
    await volumes.stamps.write(name, { id: moveId, movedTo: '' }, signal);
    await volumes.transfer(this.#standby, name, signal);
  }

  /** Creates the empty volume for the copy, and saves any volume that it replaces, so that `settle` can undo both. */
  async #prepare(copy: VolumeCopy): Promise<void> {
    const { moveId, labels, replace } = copy;
    const { name, volumes, signal } = this;
    const old = await volumes.inspect(name, signal);
    if (old === undefined) await this.#create(this.#mark, {}, moveId);
    else if (replace && old.isPlain) await this.#makeRoom(old, copy);
    else throw new SwarmError(Code.ALREADY_EXISTS, `volume ${name} exists already`);
    await this.#create(name, withDirectoryOf(old, labels), moveId);
  }

  /**
   * Ends an unfinished copy. If the move with the id `keptMoveId` has made the copy, it is kept. Otherwise it is
   * removed, and the files that it has replaced are put back.
   */
  async settle(keptMoveId: string): Promise<void> {
    const { volumes, signal } = this;
    const mark = await volumes.inspect(this.#mark, signal);
    const spare = await volumes.inspect(this.#spare, signal);
    const moveId = moveOf(mark ?? spare);
    if (moveId === undefined) return;
    const isKept = moveId === keptMoveId && moveOf(await volumes.inspect(this.name, signal)) === moveId;
    if (spare !== undefined) await this.#settleOldCopy(moveId, isKept);
    await this.#settleStandby(moveId, isKept);
    if (!isKept) await this.#undo(moveId, mark !== undefined, spare);
    if (mark !== undefined) await this.#remove(this.#mark);
    if (spare !== undefined) await this.#remove(this.#spare);
  }

  /** Copies the existing volume into the spare, and then removes it. */
  async #makeRoom(old: LocalVolume, { moveId, aside, stack, keepsReplaced }: VolumeCopy): Promise<void> {
    const { name, volumes, signal } = this;
    await this.#create(this.#spare, withDirectoryOf(old, old.labels), moveId);
    await this.#copy(name, this.#spare);
    if (await this.#mustKeep(old, keepsReplaced))
      await this.#create(aside, oldCopyLabels(`the files of ${name} that a move has replaced`, stack), moveId);
    // The engine removes no volume that a container still mounts, so the containers of earlier tasks go first.
    for (const user of old.users) if (user.isTask) await volumes.removeContainer(user.name, signal);
    await this.#create(this.#mark, {}, moveId);
    await this.#remove(name);
  }

  /** Whether the files that the move replaces must be set aside instead of deleted. */
  async #mustKeep(old: LocalVolume, isOrdered: boolean): Promise<boolean> {
    if (isBoundToDirectory(old)) return false;
    if (isOrdered) return true;
    const otherWrites = await otherWritesTo(this.name, this.volumes, this.signal);
    return judgeDeletion({ origin: 'given', otherWrites }).action !== 'delete';
  }

  /**
   * Completes the old copy that was reserved for the replaced files. If the move is kept, the old copy gets the files
   * of the spare. If the move is undone, the old copy is removed.
   */
  async #settleOldCopy(moveId: string, isKept: boolean): Promise<void> {
    const { volumes, signal } = this;
    const aside = await this.#oldCopyOf(moveId);
    if (aside === undefined) return;
    const reachesFiles = await this.#hasDirectAccess(aside);
    if (isKept) return this.#setAside(this.#spare, aside, reachesFiles);
    // An earlier attempt to keep the move may have put some files into the old copy, so they go back to the spare.
    if (reachesFiles) await volumes.transfer(aside, this.#spare, signal);
    await this.#remove(aside);
  }

  /**
   * Removes the standby that the move has made or emptied. If the move is undone, one from before gets its files back,
   * because the source may have died.
   */
  async #settleStandby(moveId: string, isKept: boolean): Promise<void> {
    const { name, volumes, signal } = this;
    const standby = await volumes.inspect(this.#standby, signal);
    const isTaken = (await volumes.stamps.read(name, signal)).stamp?.id === moveId;
    if (standby === undefined) return;
    if (moveOf(standby) === moveId || (isTaken && isKept)) return this.#remove(this.#standby);
    if (!isTaken || (await volumes.inspect(name, signal))?.users.length !== 0) return;
    // The rest comes first, because a transfer also brings the owner of the root.
    await volumes.transfer(this.#standby, name, signal);
    await volumes.transfer(name, this.#standby, signal);
  }

  /** Removes the partial copy, and recreates the volume with the files in the spare. */
  async #undo(moveId: string, isMarked: boolean, spare: LocalVolume | undefined): Promise<void> {
    const { name, volumes, signal } = this;
    const current = await volumes.inspect(name, signal);
    // The recreated volume gets another id in its label, so that it is not mistaken for the move's copy.
    const undoId = `${moveId}.undone`;
    const isNotFromMove = current !== undefined && moveOf(current) !== moveId && moveOf(current) !== undoId;
    if (isNotFromMove) {
      // The volume is not the move's copy. Either the move never replaced it, or somebody has recreated it since.
      if (!isMarked || spare === undefined || (await this.#digest(name)) === (await this.#digest(this.#spare))) return;
      throw refusal(`volume ${name} differs from ${this.#spare}, its content before a failed move: remove one of them`);
    }
    const [user] = current?.users ?? [];
    if (user !== undefined) {
      await this.#reserveOldCopy(user.name);
      throw refusal(`container ${user.name} mounts the half copy of ${name}: remove the container`);
    }
    if (current !== undefined) {
      await this.#keepIfUsed(moveId);
      await this.#remove(name);
    }
    if (spare === undefined) return;
    await this.#create(name, spare.labels, undoId);
    await this.#copy(this.#spare, name);
  }

  async #checkTarget(target: OpenVolume, name: string): Promise<void> {
    const user = await target.otherUser();
    if (user === undefined) return;
    if (name === this.name) await this.#reserveOldCopy(user);
    throw usedDuringMove(user, name);
  }

  /**
   * Creates an empty old copy for a partial copy to which a container may have written. The existence of that old copy
   * tells `settle` to keep the files, even after the container is gone.
   */
  async #reserveOldCopy(container: string): Promise<void> {
    const moveId = moveOf(await this.volumes.inspect(this.#mark, this.signal));
    if (moveId === undefined || (await this.#oldCopyOf(usedId(moveId))) !== undefined) return;
    const labels = oldCopyLabels(`a half copy of ${this.name} that the container ${container} has used`, '');
    await this.#create(asideName(this.name, this.clock.nowMs()), labels, usedId(moveId));
  }

  /** Moves the files of the partial copy into the old copy that was reserved for them, if there is one. */
  async #keepIfUsed(moveId: string): Promise<void> {
    const { name, volumes, signal } = this;
    const aside = await this.#oldCopyOf(usedId(moveId));
    if (aside === undefined) return;
    const reachesFiles = await this.#hasDirectAccess(aside);
    const current = await volumes.inspect(name, signal);
    // After a crash, the volume may already have its earlier files back. Those must stay where they are.
    if (moveOf(current) !== moveId) return;
    await this.#setAside(name, aside, reachesFiles);
  }

  /** Whether swarmd can reach the volume's files itself, and so can rename them instead of copying. */
  async #hasDirectAccess(name: string): Promise<boolean> {
    return (await this.volumes.stamps.read(name, this.signal)).stamp !== undefined;
  }

  /**
   * Gives an old copy the files of a volume. With direct access (`reachesFiles`), they are renamed, and an old copy
   * that gets no files is removed. Otherwise they are copied.
   */
  async #setAside(from: string, aside: string, reachesFiles: boolean): Promise<void> {
    if (!reachesFiles) return this.#copy(from, aside);
    const hasFiles = await this.volumes.transfer(from, aside, this.signal);
    if (!hasFiles) await this.#remove(aside);
  }

  async #oldCopyOf(moveId: string): Promise<string | undefined> {
    const isOwn = (name: string): boolean => isAsideName(name) && name.startsWith(`${this.name}.`);
    const all = await this.volumes.list(this.signal);
    return all.find(({ name, labels }) => isOwn(name) && labels[DATA_MOVE_LABEL] === moveId)?.name;
  }

  async #create(name: string, labels: LocalVolume['labels'], moveId: string): Promise<void> {
    const { volumes, signal } = this;
    // `turns` is the lock that keeps a prune from running at the same time. It gets no signal, so an abort does not
    // make this method return while the call is queued or under way. Otherwise the clean-up of the move could run while
    // the engine still creates the volume.
    await volumes.turns.run(() => volumes.create(name, { ...labels, [DATA_MOVE_LABEL]: moveId }, signal));
    const made = await volumes.inspect(name, signal);
    if (made === undefined) throw refusal(`another program has removed volume ${name} during the move: try again`);
    if (moveOf(made) !== moveId) throw refusal(`volume ${name} exists already`);
  }

  #remove(name: string): Promise<void> {
    return this.volumes.turns.run(() => this.volumes.remove(name, this.signal));
  }

  async #copy(from: string, to: string): Promise<void> {
    await using source = await this.volumes.open(from, this.signal);
    let digest = '';
    const archive = async function* (): AsyncGenerator<Uint8Array, void, undefined> {
      digest = yield* source.read();
    };
    const copied = await this.#fill(to, this.#counted(`copying ${from} to ${to}`, archive()));
    await checkAlone(source, from);
    if (copied !== digest) throw new SwarmError(Code.DATA_LOSS, `the copy ${to} differs from volume ${from}`);
  }

  async *#counted(step: string, archive: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined> {
    let bytes = 0;
    for await (const data of archive) {
      bytes += data.length;
      await this.progress(step, bytes);
      yield data;
    }
  }

  /** Writes an archive into a volume, and returns the digest of what it then reads back. */
  async #fill(name: string, archive: AsyncIterable<Uint8Array>): Promise<string> {
    await using target = await this.volumes.open(name, this.signal);
    await target.write(archive);
    const digest = await this.#readBack(target, name);
    await this.#checkTarget(target, name);
    return digest;
  }

  async #digest(name: string): Promise<string> {
    await using volume = await this.volumes.open(name, this.signal);
    return await this.#readBack(volume, name);
  }

  #readBack(volume: OpenVolume, name: string): Promise<string> {
    let bytes = 0;
    return readVolume(volume, (data) => this.progress(`comparing ${name}`, (bytes += data.length)));
  }
}

export async function openSource(name: string, volumes: LocalVolumes, signal: AbortSignal): Promise<OpenVolume> {
  // Opening a missing volume would make the engine create an empty one.
  if ((await volumes.inspect(name, signal))?.isPlain !== true)
    throw new SwarmError(Code.NOT_FOUND, `volume ${name} is gone`);
  return volumes.open(name, signal);
}

/** Reads the volume as an archive, passes each chunk to `take`, and returns the archive's digest. */
export async function readVolume(volume: OpenVolume, take: (data: Uint8Array) => Promise<void>): Promise<string> {
  const archive = volume.read();
  for (let next = await archive.next(); ; next = await archive.next()) {
    if (next.done === true) return next.value;
    await take(next.value);
  }
}

/**
 * Checks that the move was the volume's only user while it had the volume open. Throws if any container other than the
 * move's own has used it.
 */
export async function checkAlone(volume: OpenVolume, name: string): Promise<void> {
  const user = await volume.otherUser();
  if (user !== undefined) throw usedDuringMove(user, name);
}

function usedDuringMove(container: string, volume: string): SwarmError {
  return refusal(`container ${container} has used volume ${volume} during the move`);
}

/**
 * A move may reserve two old copies, and finds each again by its `DATA_MOVE_LABEL`. The one for the replaced files has
 * the plain id of the move. The one for a partial copy that a container has used has the value returned here.
 */
function usedId(moveId: string): string {
  return `${moveId}.used`;
}

/**
 * Returns the labels for a new volume, with `DIRECTORY_LABEL` set for this node. If the replaced volume (`old`) has a
 * host directory, the label gets its path, because a handback to Compose needs it. Otherwise, if `labels` have that
 * label already, it may name a directory of the source node, which means nothing here. Its value then becomes `true`,
 * which keeps the label but names no directory.
 */
function withDirectoryOf(old: LocalVolume | undefined, labels: LocalVolume['labels']): LocalVolume['labels'] {
  if (!old?.directory && !(DIRECTORY_LABEL in labels)) return labels;
  return { ...labels, [DIRECTORY_LABEL]: old?.directory || 'true' };
}

/**
 * Whether the volume's files are in a host directory, where they stay when the volume is removed. `directory` alone
 * does not tell. An ordinary volume that has replaced a bound one only remembers the directory, as the value of its
 * `DIRECTORY_LABEL` (see `withDirectoryOf`). A bound volume has the path in its driver options instead.
 */
function isBoundToDirectory({ directory = '', labels }: LocalVolume): boolean {
  return directory !== '' && labels[DIRECTORY_LABEL] !== directory;
}

/** The id of the move that has created the volume. */
function moveOf(volume: LocalVolume | undefined): string | undefined {
  return volume?.labels[DATA_MOVE_LABEL];
}
