import type { LocalVolumes } from '../../../agent/exec/index.js';
import { NAMESPACE_LABEL, type VolumeSwap } from '../../../api/index.js';
import { Code, invalid, refusal, SwarmError } from '../../../base/index.js';
import {
  isAsideName,
  isScratchName,
  isVolumeName,
  judgeDeletion,
  oldCopyLabels,
  RESTORE_ASIDE_CONTENT,
} from '../model/index.js';

/**
 * Gives a volume the files of another, and keeps its own in a third. Before each step, the volume's stamp notes that
 * step. So a repetition continues where a crash has ended the swap, and no leader lets a task start on a half-swapped
 * volume. Returns whether files were put aside.
 */
export async function swapFiles(
  name: string,
  { id, incoming, aside, labels }: VolumeSwap,
  volumes: LocalVolumes,
  signal: AbortSignal,
): Promise<boolean> {
  const isOfRestore = (other: string): boolean => isVolumeName(other) && (isScratchName(other) || isAsideName(other));
  if (!isOfRestore(incoming) || !isOfRestore(aside)) {
    throw invalid('swap: must name volumes of a restore');
  }
  const create = (volume: string, own: VolumeSwap['labels']) =>
    volumes.turns.run(() => volumes.create(volume, own, signal));
  const putAside = async (): Promise<void> => {
    await create(aside, oldCopyLabels(RESTORE_ASIDE_CONTENT, labels[NAMESPACE_LABEL] ?? ''));
    if (!(await volumes.transfer(name, aside, signal))) await removeWithTasks(aside, volumes, signal);
  };
  const steps: readonly (readonly [stampId: string, work: () => Promise<unknown>])[] = [
    [`${id}.leaving`, putAside],
    [`${id}.left`, () => volumes.clear(name, signal)],
    [`${id}.arriving`, () => volumes.transfer(incoming, name, signal)],
    // The container of the job that has filled a scratch volume may still be there, and no task should wait for that.
    [id, async () => isAsideName(incoming) && removeWithTasks(incoming, volumes, signal)],
  ];
  const { stamp } = await volumes.stamps.read(name, signal);
  if (stamp?.id !== id) {
    await checkUnused([name, incoming], volumes, signal);
    if ((await volumes.inspect(incoming, signal)) === undefined) {
      throw new SwarmError(Code.NOT_FOUND, `volume ${incoming} was removed`);
    }
    await create(name, labels);
  }
  const reached = steps.findIndex(([stampId]) => stampId === stamp?.id);
  for (const [stampId, work] of steps.slice(Math.max(0, reached))) {
    await volumes.stamps.write(name, { id: stampId, movedTo: '' }, signal);
    if ((await volumes.stamps.read(name, signal)).stamp?.id !== stampId) {
      throw refusal("swarmd must run as root and see its engine's directory");
    }
    await work();
  }
  return (await volumes.inspect(aside, signal)) !== undefined;
}

/** Removes a volume that a restore has filled, and refuses any other. */
export async function discardScratch(name: string, volumes: LocalVolumes, signal: AbortSignal): Promise<void> {
  if (!isScratchName(name)) throw invalid(`volume ${name} is not one that a restore has filled`);
  await removeWithTasks(name, volumes, signal);
}

/** Removes a volume at the leader's request, unless a container runs on it. */
export async function removeUnused(name: string, volumes: LocalVolumes, signal: AbortSignal): Promise<void> {
  const user = (await volumes.inspect(name, signal))?.users.find(({ isRunning }) => isRunning);
  if (user !== undefined) throw refusal(`container ${user.name} mounts volume ${name}: remove that container`);
  await removeWithTasks(name, volumes, signal);
}

async function checkUnused(names: readonly string[], volumes: LocalVolumes, signal: AbortSignal): Promise<void> {
  for (const name of names) {
    const user = (await volumes.inspect(name, signal))?.users.find(({ isRunning }) => isRunning);
    if (user !== undefined) throw refusal(`container ${user.name} uses volume ${name}: stop it`);
  }
}

/**
 * Removes a volume that a record of the leader names, with the containers of tasks that mount it. It refuses if another
 * container mounts it, because that one may have written to it.
 */
async function removeWithTasks(name: string, volumes: LocalVolumes, signal: AbortSignal): Promise<void> {
  const volume = await volumes.inspect(name, signal);
  if (volume === undefined) return;
  const other = volume.users.find(({ isTask }) => !isTask);
  const verdict = judgeDeletion({ origin: 'made', otherWrites: other === undefined ? 'none' : 'unknown' });
  if (verdict.action !== 'delete')
    throw refusal(`container ${other?.name} mounts volume ${name}: remove that container`);
  for (const user of volume.users) await volumes.removeContainer(user.name, signal);
  await volumes.turns.run(() => volumes.remove(name, signal));
}
