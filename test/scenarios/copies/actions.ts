import { isAsideName } from '../../../src/features/data/model/index.js';
import { NODES } from '../takeovers/swarm.js';
import { FOLDER, replicaCounts, servicesOf } from './project.js';
import { pasteAny } from './remedies.js';
import { isGroup } from './shapes.js';
import type { Action } from './situations.js';
import { RESTORED, type CopiesUser, type Printed } from './user.js';

const [MANAGER] = NODES;

/** Time alone must not let `data prune` delete the only copy of some writes. */
const LONG_MS = 8 * 24 * 3_600_000;

/** @param before the commands of the action before it. */
type Deed = (user: CopiesUser, before: readonly Printed[]) => Promise<unknown>;

/** Each action chooses its volume, node and flags at random. */
export const DEEDS: Readonly<Record<Action, Deed>> = {
  'scale by command': (user) => onceOrTwice(user, scaleByCommand),
  'scale by deployment': (user) => onceOrTwice(user, scaleByDeployment),
  'crash a task': async (user) => crashTask(user),
  move: (user) => {
    const volume = user.pick(user.volumes);
    const line = `data move ${volume} --to ${user.otherNode(volume)} ${user.pick(['', '--replace'])}`;
    return user.attempt(() => line);
  },
  'back up': (user) => user.backUp(),
  restore,
  undo: (user) => user.attempt(() => `data restore ${user.restored?.join(' ')} --undo`),
  assign: (user) => {
    const volume = user.pick(user.volumes);
    const line = `data assign ${volume} --node ${user.otherNode(volume)}`;
    return user.attempt(() => line);
  },
  prune: (user) => {
    if (user.pick([true, false])) user.stage.swarm.cluster.clock.jump(LONG_MS);
    return user.run(`data prune ${user.pick(['', '', `--node ${user.pick(user.nodesUp)}`])}`);
  },
  'prune by name': (user) => {
    const asides = user.nodesUp.flatMap((node) => [...volumesOn(user, node).keys()].filter(isAsideName));
    const name = user.pick([...user.volumes, ...asides]);
    return user.run(`data prune ${name} ${user.pick(['', `--node ${user.pick(user.nodesUp)}`])}`);
  },
  'lose a volume': async (user) => loseVolume(user),
  'lose a node': loseNode,
  'get the node back': bringNodeBack,
  'remove a node': async (user) => {
    const name = user.missing?.name ?? (await loseNode(user));
    await user.succeed(`node rm ${name} --force`);
    user.missing = { name, state: 'removed' };
  },
  'join again': bringNodeBack,
  'remove and deploy': async (user) => {
    await user.run(`stack rm ${user.stack}`);
    await user.create();
  },
  rename,
  'take over': takeOver,
  'go back': async (user) => {
    const { code, text } = await user.attempt(() => `stack rm ${user.stack} --to-compose --timeout 1m`);
    if (code !== 0) return user.replicas.size === 0 && user.create();
    user.restored = undefined;
    user.readHome(text);
    return user.composeUp();
  },
  'remove with volumes': async (user) => {
    await user.run(`stack rm ${user.stack} --volumes`);
    user.restored = undefined;
    if (user.side === 'stack') await user.create();
  },
  'paste a remedy': async (user, before) => {
    await pasteAny(user, before);
    if (user.side === 'stack' && user.replicas.size === 0) await user.create();
  },
};

/** A node that is down boots. One that was removed loses the state of its swarmd, keeps its volumes, and joins. */
export async function bringNodeBack(user: CopiesUser): Promise<void> {
  if (user.missing === undefined) return;
  const { name, state } = user.missing;
  if (state === 'removed') {
    user.stage.swarm.machine(name).wipe();
    user.rejoined = name;
  }
  user.missing = undefined;
  await user.boot(name);
}

export function crashTask(user: CopiesUser): void {
  const { task, node } = user.pick(user.stage.writers.running) ?? {};
  if (task !== undefined) user.stage.executorOf(node).crash(task.id, 1);
}

/** Users often scale for a while, and then back. */
async function onceOrTwice(user: CopiesUser, scale: (user: CopiesUser) => Promise<unknown>): Promise<void> {
  await scale(user);
  if (user.pick([true, false])) return;
  await user.rest();
  await scale(user);
}

function scaleByCommand(user: CopiesUser): Promise<unknown> {
  const service = `${user.stack}_${user.pick(servicesOf(user.shape))}`;
  const count = otherCount(user, service);
  return user.attempt(() => `service scale ${service}=${count}`);
}

function scaleByDeployment(user: CopiesUser): Promise<unknown> {
  user.edits = { ...user.edits, replicas: otherCount(user, `${user.stack}_${servicesOf(user.shape)[0]}`) };
  return user.deploy();
}

function otherCount(user: CopiesUser, service: string): number {
  return user.pick(replicaCounts(user.shape).filter((count) => count !== user.replicas.get(service)));
}

function volumesOn(user: CopiesUser, node: string) {
  return user.stage.executorOf(node).localVolumes.volumes;
}

/** Cuts the power of a worker, one with data if there is any, and waits until the swarm has noticed. */
async function loseNode(user: CopiesUser): Promise<string> {
  const { stage } = user;
  const isWorker = (node: string): boolean => node !== MANAGER;
  const inUse = stage.writers.served.map(({ node }) => node).filter(isWorker);
  const name = user.pick([...inUse, ...inUse, ...inUse, user.pick(stage.nodes.filter(isWorker))]);
  await user.powerOff(name, false);
  user.missing = { name, state: 'down' };
  await stage.until(`${name} to count as down`, () => stage.swarm.isDown(name), 1_000);
  return name;
}

/** A folder of the host keeps its files. */
function loseVolume(user: CopiesUser): void {
  const { application, swarm } = user.stage;
  const place = user.pick([...application.places.values()].filter(({ node }) => user.stage.isOn(node)));
  const files = place && swarm.files(place.node, place.name);
  if (files === undefined) return;
  const isBound = volumesOn(user, place.node).get(place.name)?.device !== undefined;
  user.removeVolume(place.node, place.name);
  if (!isBound) files.length = 0;
}

async function restore(user: CopiesUser): Promise<void> {
  const volume = user.pick(user.volumes);
  const byName = [volume, volume, `${volume} --to ${user.otherNode(volume)}`];
  const lines = [
    ...(user.shape.hasBackups ? [...byName, ...(isGroup(user.shape) ? [user.volumes.join(' ')] : [])] : []),
    ...(user.missing === undefined ? [] : [`--stack ${user.stack}`, `--stack ${user.stack}`]),
  ];
  const line = `data restore ${user.pick(lines)}`;
  const { text } = await user.attempt(() => line);
  const volumes = [...text.matchAll(RESTORED)].map(([, name = '']) => name);
  user.restored = volumes.length > 0 ? volumes : [volume];
}

/** As the guide says: the volumes get their old names, the stack is removed, and the new one is deployed. */
async function rename(user: CopiesUser): Promise<void> {
  const { kind } = user.shape;
  const [volume = ''] = user.volumes;
  // A deployment on the manager finds the folder by its path, so it is the swarm that must notice a newer copy.
  const isFoundByPath = user.stage.executorOf(MANAGER).localVolumes.directories.has(`${user.directory}/${FOLDER}`);
  const namesFolder = kind === 'folder' && (!isFoundByPath || user.pick([true, false, false]));
  user.edits = { ...user.edits, hasNames: true, ...(namesFolder && { folder: { name: volume } }) };
  await user.run(`stack rm ${user.stack}`);
  user.stack = `shop${user.newNumber()}`;
  // The volume of an image belongs to its service, and the file cannot name it.
  if (kind === 'image volume') user.stage.application.beginAnew(user.stack);
  await user.create();
}

async function takeOver(user: CopiesUser): Promise<void> {
  const { node, project } = user.home;
  if (user.shape.kind !== 'slots') user.edits = { ...user.edits, replicas: 1 };
  const { code } = await user.create(`--adopt=${project}@${node}`);
  if (code !== 0 && user.replicas.size > 0) await user.run(`stack follow ${user.stack} --timeout 2m`);
  if (user.replicas.size > 0) user.side = 'stack';
}
