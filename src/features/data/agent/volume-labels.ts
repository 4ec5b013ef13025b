import type { LocalVolume, LocalVolumes } from '../../../agent/exec/index.js';
import { create, VolumeSwapSchema, type LabelRemoval } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { relabelingName } from '../model/index.js';
import { discardScratch, removeUnused, swapFiles } from './volume-swap.js';

/**
 * Removes a label from a volume. Engines cannot change a volume's labels, so the files wait in a second volume, the
 * holding volume, while the first is recreated. The files are only renamed, and the volume keeps its stamp, the file
 * that identifies it on this node. After a crash at any point, another call continues the work.
 *
 * The label stays if the volume has driver options or no stamp, or if a container outside the swarm mounts it.
 */
export async function removeLabel(
  name: string,
  { label, aside }: LabelRemoval,
  volumes: LocalVolumes,
  signal: AbortSignal,
): Promise<void> {
  await finishRelabeling(name, aside, volumes, signal);
  const volume = await volumes.inspect(name, signal);
  if (volume === undefined || !(label in volume.labels) || !canRecreate(volume)) return;
  const { stamp } = await volumes.stamps.read(name, signal);
  if (stamp === undefined || stamp.id === '' || stamp.movedTo !== '') return;
  const holding = relabelingName(name);
  const labels = Object.fromEntries(Object.entries(volume.labels).filter(([key]) => key !== label));
  await volumes.turns.run(() => volumes.create(holding, labels, signal));
  await volumes.stamps.write(holding, stamp, signal);
  // Changing the stamp keeps tasks from starting meanwhile: the leader accepts only the stamp in the volume's record.
  await volumes.stamps.write(name, { id: leavingId(stamp.id), movedTo: '' }, signal);
  await finishRelabeling(name, aside, volumes, signal);
}

/**
 * Does the steps of a label's removal that follow once the holding volume has the stamp. It does nothing if there is no
 * holding volume.
 */
async function finishRelabeling(
  name: string,
  aside: string,
  volumes: LocalVolumes,
  signal: AbortSignal,
): Promise<void> {
  const holding = relabelingName(name);
  const held = await volumes.inspect(holding, signal);
  if (held === undefined) return;
  const id = (await volumes.stamps.read(holding, signal)).stamp?.id ?? '';
  const existing = await volumes.stamps.read(name, signal);
  const isLeaving = id !== '' && existing.stamp?.id === leavingId(id);
  if (isLeaving && !(await wouldOverwrite(name, holding, volumes, signal))) {
    const user = (await volumes.stamps.usersOf(name, signal)).find(({ isRunning }) => isRunning);
    if (user !== undefined) throw refusal(`container ${user.name} uses volume ${name}: remove that container`);
    await volumes.transfer(name, holding, signal);
    await removeUnused(name, volumes, signal);
  }
  const swap = create(VolumeSwapSchema, { id, incoming: holding, aside, labels: held.labels });
  if (id !== '') await swapFiles(name, swap, volumes, signal);
  await discardScratch(holding, volumes, signal);
}

/**
 * Whether both volumes have a file of the same name. After a crash, a database server may have found the original
 * volume empty, and created new files in it.
 */
async function wouldOverwrite(from: string, to: string, { files }: LocalVolumes, signal: AbortSignal) {
  const [arriving = []] = await files.namesIn(from, '/', signal);
  const [existing = []] = await files.namesIn(to, '/', signal);
  return arriving.some((name) => existing.includes(name));
}

function canRecreate({ isPlain, directory, users }: LocalVolume): boolean {
  return isPlain && !directory && users.every(({ isTask, isRunning }) => isTask && !isRunning);
}

/** The id in the stamp of a volume whose files are being moved to the holding volume. */
function leavingId(stampId: string): string {
  return `${stampId}.relabeling`;
}
