import type { Stamp } from '../../agent/index.js';
import { create, ListSparedRequestSchema, type ListSparedResponse } from '../../api/index.js';
import { errorText, within, type Clock, type Logger } from '../../base/index.js';
import { otherWritesTo } from '../../features/data/agent/other-writes.js';
import { dataRecord, isAsideName, isScratchName, isStandbyName } from '../../features/data/model/index.js';
import type { LocalNode } from '../cluster/index.js';

/** Time for the leader's answer. It covers an election. */
const LEADER_MS = 5_000;

/** The target of a move has these volumes beside the copy, until the copy is kept or undone. */
const OF_A_MOVE = /\.swarmkit-(incomplete|replaced)$/;

/** Names of volumes and images. */
export interface VolumesAndImages {
  readonly volumes: readonly string[];
  readonly images: readonly string[];
}

export interface SparedDeps {
  readonly node: Pick<LocalNode, 'listSpared' | 'store'>;
  readonly volumes: Parameters<typeof otherWritesTo>[1];
  readonly clock: Clock;
  readonly log: Logger;
}

/** Chooses what a prune must leave alone. If the leader does not answer, that includes all the given images. */
export async function sparedAmong(
  present: VolumesAndImages,
  deps: SparedDeps,
  signal: AbortSignal,
): Promise<VolumesAndImages> {
  const answer = await askLeader(present, deps, signal);
  const moving = present.volumes.filter((name) => OF_A_MOVE.test(name));
  const volumes = new Set(moving.flatMap((name) => [name, name.replace(OF_A_MOVE, '')]));
  for (const name of present.volumes)
    if (isScratchName(name) || isAsideName(name) || isStandbyName(name)) volumes.add(name);
  for (const name of answer?.volumes ?? present.volumes) {
    const { stamp } = await deps.volumes.stamps.read(name, signal);
    const isLeftOver = isGivenUp(stamp) && answer?.volumesElsewhere.includes(name) === true;
    const isNeeded = answer === undefined ? mayBeNeeded(name, stamp, deps) : !isLeftOver;
    if (isNeeded || (await mayHaveOwnWrites(name, stamp, deps, signal))) volumes.add(name);
  }
  return { volumes: present.volumes.filter((name) => volumes.has(name)), images: answer?.images ?? present.images };
}

/** Whether the swarm has left this copy, and another is not known to have its files. Only `data prune` deletes such. */
async function mayHaveOwnWrites(name: string, stamp: Stamp | undefined, deps: SparedDeps, signal: AbortSignal) {
  if (!isGivenUp(stamp) && stamp?.departure === undefined) return false;
  return stamp?.departure?.isDiscontinued === true || (await otherWritesTo(name, deps.volumes, signal)) !== 'none';
}

/** As far as this node can tell by itself. It may not be able to read stamps. */
function mayBeNeeded(name: string, stamp: Stamp | undefined, { node }: SparedDeps): boolean {
  if (node.store()?.view((tx) => dataRecord(tx, name)) !== undefined) return true;
  return stamp === undefined || (stamp.id !== '' && !isGivenUp(stamp));
}

function isGivenUp(stamp: Stamp | undefined): boolean {
  return stamp !== undefined && stamp.movedTo !== '';
}

async function askLeader(
  { volumes, images }: VolumesAndImages,
  { node, clock, log }: SparedDeps,
  signal: AbortSignal,
): Promise<ListSparedResponse | undefined> {
  if (volumes.length + images.length === 0) return undefined;
  const request = create(ListSparedRequestSchema, { volumes: [...volumes], images: [...images] });
  try {
    return await within(clock, LEADER_MS, signal, (limited) => node.listSpared(request, limited));
  } catch (error) {
    signal.throwIfAborted();
    log.info({ error: errorText(error) }, 'cannot ask the leader, so the prune spares all that the swarm may need');
    return undefined;
  }
}
