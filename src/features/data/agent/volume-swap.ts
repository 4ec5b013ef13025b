import type { LocalVolumes } from '../../../agent/exec/index.js';
import { NAMESPACE_LABEL, type VolumeSwap } from '../../../api/index.js';
import { Code, invalid, refusal, SwarmError } from '../../../base/index.js';
import {
  isAsideName,
  isScratchName,
  isStandbyName,
  isVolumeName,
  judgeDeletion,
  oldCopyLabels,
  RESTORE_ASIDE_CONTENT,
} from '../model/index.js';

/**
 * Gives the volume `name` the files of the volume `incoming`, and keeps its previous files in the volume `aside`.
 * Without `incoming`, the volume becomes empty. Returns whether there were files to keep.
 *
 * Before each step, the name of that step is written into the volume's stamp, the file that identifies the volume on
 * this node. So after a crash, another call continues at that step. The changed stamp also keeps the leader from
 * starting a task on a half-swapped volume.
 */
export async function swapFiles(
  name: string,
  { id, incoming, aside, labels }: VolumeSwap,
  volumes: LocalVolumes,
  signal: AbortSignal,
): Promise<boolean> {
  const isOfRestore = (other: string): boolean => isVolumeName(other) && (isScratchName(other) || isAsideName(other));
  const isFailover = isVolumeName(incoming) && isStandbyName(incoming);
  const sources = incoming === '' ? [] : [incoming];
  if (!(sources.every(isOfRestore) || isFailover) || !isOfRestore(aside)) {
    throw invalid('swap: must name volumes of a restore');
  }
  const create = (volume: string, own: VolumeSwap['labels']) =>
    volumes.turns.run(() => volumes.create(volume, own, signal));
  const putAside = async (): Promise<void> => {
    await create(aside, oldCopyLabels(RESTORE_ASIDE_CONTENT, labels[NAMESPACE_LABEL] ?? ''));
    if (!(await volumes.transfer(name, aside, signal))) await removeWithTasks(aside, volumes, signal);
  };
  const arrive = async (): Promise<void> => {
    // A standby that has lost some of its files must not count as an instant.
    if (isFailover) await volumes.standbys?.note(incoming, undefined, signal);
    if (incoming !== '') await volumes.transfer(incoming, name, signal);
  };
  const steps: readonly (readonly [stampId: string, work: () => Promise<unknown>])[] = [
    [`${id}.leaving`, putAside],
    [`${id}.left`, () => volumes.clear(name, signal)],
    [`${id}.arriving`, arrive],
    // Only an old copy or a standby is removed here. The temporary volume of a restore is removed later, because the
    // container of the job that has filled it may still exist, and no task should wait for that.
    [id, async () => (isAsideName(incoming) || isFailover) && removeWithTasks(incoming, volumes, signal)],
  ];
  const { stamp } = await volumes.stamps.read(name, signal);
  if (stamp?.id !== id) {
    await checkUnused([name, ...sources, ...(await boundAlike(name, volumes, signal))], volumes, signal);
    if (incoming !== '' && (await volumes.inspect(incoming, signal)) === undefined) {
      throw new SwarmError(Code.NOT_FOUND, `volume ${incoming} was removed`);
    }
    if (isFailover && stamp?.id !== `${id}.arriving`) await checkIsInstant(incoming, volumes, signal);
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

async function checkIsInstant(standby: string, volumes: LocalVolumes, signal: AbortSignal): Promise<void> {
  const held = await volumes.standbys?.look(standby, false, signal);
  if (held === undefined || held.error !== undefined)
    throw refusal(`volume ${standby} is incomplete: ${held?.error ?? 'it has no round'}`);
}

/** Removes the temporary volume that a restore has filled. It refuses to remove any other volume. */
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

/** The other volumes that are bound to the same directory, as after a stack was renamed. They have the same files. */
async function boundAlike(name: string, volumes: LocalVolumes, signal: AbortSignal): Promise<readonly string[]> {
  const { directory = '' } = (await volumes.inspect(name, signal)) ?? {};
  if (directory === '') return [];
  const bound = (await volumes.list(signal)).filter((one) => one.hasDriver && one.directory === directory);
  const names = bound.map((one) => one.name);
  return names.includes(name) ? names.filter((other) => other !== name) : [];
}

async function checkUnused(names: readonly string[], volumes: LocalVolumes, signal: AbortSignal): Promise<void> {
  for (const name of names) {
    const user = (await volumes.inspect(name, signal))?.users.find(({ isRunning }) => isRunning);
    if (user !== undefined) throw refusal(`container ${user.name} uses volume ${name}: stop it`);
  }
}

/**
 * Removes a volume that the leader has named, together with the containers of tasks that mount it. It refuses if a
 * container outside the swarm mounts the volume, because that container may have written to it.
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
