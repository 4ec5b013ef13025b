import type { LocalVolume, LocalVolumes, OpenVolume, PassReport } from '../../../agent/exec/index.js';
import type { VolumeCopy } from '../../../api/index.js';
import { Code, refusal, SwarmError, type Clock } from '../../../base/index.js';
import {
  asideName,
  DATA_MOVE_LABEL,
  DIRECTORY_LABEL,
  isAsideName,
  judgeDeletion,
  oldCopyLabels,
} from '../model/index.js';
import { otherWritesTo } from './other-writes.js';

/** Tells how many bytes a step has read. */
export type Progress = (step: string, bytes: number) => Promise<void>;

/**
 * One volume on the target of a move. Engines cannot rename volumes, so two others make the copy a transaction that
 * survives a crash at any point: the mark exists until the copy is kept or undone, and the spare holds what the copy
 * replaces. The spare is whole before the mark is made. If its files must not be deleted, an old copy stands ready for
 * them too, and so does one for a half copy that a container has used. All carry the id of the move.
 */
export class IncomingVolume {
  readonly #mark: string;
  readonly #spare: string;

  constructor(
    private readonly name: string,
    private readonly volumes: LocalVolumes,
    private readonly progress: Progress,
    private readonly clock: Pick<Clock, 'nowMs'>,
    private readonly signal: AbortSignal,
  ) {
    this.#mark = `${name}.swarmkit-incomplete`;
    this.#spare = `${name}.swarmkit-replaced`;
  }

  /** Returns the digest of the archive, once the copy has been read back and equals it. */
  async receive(copy: VolumeCopy, archive: AsyncIterable<Uint8Array>): Promise<string> {
    await this.prepare(copy);
    return this.#fill(this.name, archive);
  }

  /** Applies the passes of a live copy, and reports on each. Call `prepare` first. */
  async *receiveChanges(changes: AsyncIterable<Uint8Array>): AsyncGenerator<PassReport, void, undefined> {
    await using target = await this.volumes.open(this.name, this.signal);
    for await (const report of target.receiveChanges(changes)) {
      if (report.digest !== undefined) await this.#checkTarget(target, this.name);
      yield report;
    }
    await this.#checkTarget(target, this.name);
  }

  /** Makes an empty volume, in a way that `settle` can undo. */
  async prepare(copy: VolumeCopy): Promise<void> {
    const { moveId, labels, replace } = copy;
    const { name, volumes, signal } = this;
    const old = await volumes.inspect(name, signal);
    if (old === undefined) await this.#create(this.#mark, {}, moveId);
    else if (replace && old.isPlain) await this.#makeRoom(old, copy);
    else throw new SwarmError(Code.ALREADY_EXISTS, `volume ${name} exists already`);
    await this.#create(name, withDirectoryOf(old, labels), moveId);
  }

  /** Keeps the copy if this move made it. Otherwise removes it, and brings back what it has replaced. */
  async settle(keptMoveId: string): Promise<void> {
    const { volumes, signal } = this;
    const mark = await volumes.inspect(this.#mark, signal);
    const spare = await volumes.inspect(this.#spare, signal);
    const moveId = moveOf(mark ?? spare);
    if (moveId === undefined) return;
    const isKept = moveId === keptMoveId && moveOf(await volumes.inspect(this.name, signal)) === moveId;
    if (spare !== undefined) await this.#settleOldCopy(moveId, isKept);
    if (!isKept) await this.#undo(moveId, mark !== undefined, spare);
    if (mark !== undefined) await this.#remove(this.#mark);
    if (spare !== undefined) await this.#remove(this.#spare);
  }

  /** Copies the existing volume into the spare, and then removes it. */
  async #makeRoom(old: LocalVolume, { moveId, aside, stack }: VolumeCopy): Promise<void> {
    const { name, volumes, signal } = this;
    await this.#create(this.#spare, withDirectoryOf(old, old.labels), moveId);
    await this.#copy(name, this.#spare);
    // An older leader names no old copy, and has told its user that the files are deleted.
    if (isAsideName(aside) && (await this.#mustKeep(old)))
      await this.#create(aside, oldCopyLabels(`the files of ${name} that a move has replaced`, stack), moveId);
    for (const user of old.users) if (user.isTask) await volumes.removeContainer(user.name, signal);
    await this.#create(this.#mark, {}, moveId);
    await this.#remove(name);
  }

  /** Whether the files that the move replaces must be set aside instead of deleted. */
  async #mustKeep(old: LocalVolume): Promise<boolean> {
    if (isBoundToDirectory(old)) return false;
    const otherWrites = await otherWritesTo(this.name, this.volumes, this.signal);
    return judgeDeletion({ origin: 'given', otherWrites }).action !== 'delete';
  }

  /** The old copy of a move that is kept gets the files of the spare. Any other is removed. */
  async #settleOldCopy(moveId: string, isKept: boolean): Promise<void> {
    const { volumes, signal } = this;
    const aside = await this.#oldCopyOf(moveId);
    if (aside === undefined) return;
    const reachesFiles = await this.#hasDirectAccess(aside);
    if (isKept) return this.#setAside(this.#spare, aside, reachesFiles);
    // An interrupted attempt to keep the move may have brought some files here.
    if (reachesFiles) await volumes.transfer(aside, this.#spare, signal);
    await this.#remove(aside);
  }

  /** Removes the half copy, and brings back what the spare holds. */
  async #undo(moveId: string, isMarked: boolean, spare: LocalVolume | undefined): Promise<void> {
    const { name, volumes, signal } = this;
    const current = await volumes.inspect(name, signal);
    // The restored files get another id, so that nobody takes them for the copy.
    const undoId = `${moveId}.undone`;
    const isNotFromMove = current !== undefined && moveOf(current) !== moveId && moveOf(current) !== undoId;
    if (isNotFromMove) {
      // This is the original, or somebody has recreated the volume.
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
   * Creates an empty old copy for a half copy to which a container may have written. It remembers that fact after the
   * container is gone.
   */
  async #reserveOldCopy(container: string): Promise<void> {
    const moveId = moveOf(await this.volumes.inspect(this.#mark, this.signal));
    if (moveId === undefined || (await this.#oldCopyOf(usedId(moveId))) !== undefined) return;
    const labels = oldCopyLabels(`a half copy of ${this.name} that the container ${container} has used`, '');
    await this.#create(asideName(this.name, this.clock.nowMs()), labels, usedId(moveId));
  }

  /** Sets the half copy aside if an old copy was reserved for it. */
  async #keepIfUsed(moveId: string): Promise<void> {
    const { name, volumes, signal } = this;
    const aside = await this.#oldCopyOf(usedId(moveId));
    if (aside === undefined) return;
    const reachesFiles = await this.#hasDirectAccess(aside);
    const current = await volumes.inspect(name, signal);
    // After a crash, the name may already stand for the restored files.
    if (moveOf(current) !== moveId) return;
    await this.#setAside(name, aside, reachesFiles);
  }

  /** Whether swarmd can reach the volume's files itself, and so can rename them instead of copying. */
  async #hasDirectAccess(name: string): Promise<boolean> {
    return (await this.volumes.stamps.read(name, this.signal)).stamp !== undefined;
  }

  /** Gives an old copy the files of a volume. If a transfer leaves the old copy empty, it is removed. */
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
    // An abort does not end the wait: the clean-up must not overtake a request that the engine still works on.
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

/** Passes the archive on piece by piece, and returns its digest. */
export async function readVolume(volume: OpenVolume, take: (data: Uint8Array) => Promise<void>): Promise<string> {
  const archive = volume.read();
  for (let next = await archive.next(); ; next = await archive.next()) {
    if (next.done === true) return next.value;
    await take(next.value);
  }
}

/** Refuses if another container has used the open volume. */
export async function checkAlone(volume: OpenVolume, name: string): Promise<void> {
  const user = await volume.otherUser();
  if (user !== undefined) throw usedDuringMove(user, name);
}

function usedDuringMove(container: string, volume: string): SwarmError {
  return refusal(`container ${container} has used volume ${volume} during the move`);
}

/**
 * The id in the label of the old copy for a used half copy. It differs from the id of the one for the replaced files.
 */
function usedId(moveId: string): string {
  return `${moveId}.used`;
}

/**
 * The labels with the directory of the volume that is replaced, which a return to Compose needs. A directory of another
 * node means nothing here, so it becomes `true`.
 */
function withDirectoryOf(old: LocalVolume | undefined, labels: LocalVolume['labels']): LocalVolume['labels'] {
  if (!old?.directory && !(DIRECTORY_LABEL in labels)) return labels;
  return { ...labels, [DIRECTORY_LABEL]: old?.directory || 'true' };
}

/** The files of such a volume stay in the directory when it is removed. */
function isBoundToDirectory({ directory = '', labels }: LocalVolume): boolean {
  return directory !== '' && labels[DIRECTORY_LABEL] !== directory;
}

/** The id of the move that has created the volume. */
function moveOf(volume: LocalVolume | undefined): string | undefined {
  return volume?.labels[DATA_MOVE_LABEL];
}
