import { isDown } from '../../../src/api/index.js';
import type { MoveOf } from '../careless/shell-user.js';
import { FLAWS, PREVIEW, servicesOf, STACK, stackFile, volumesOf, type Flaw } from './project.js';
import { followDoctor, followOutput } from './remedies.js';
import type { GroupUser } from './user.js';
import { replicasOf } from './witness.js';

/** An image that cannot be pulled harms nobody, so it is rare. */
const WEIGHTED_FLAWS: readonly Flaw[] = [...FLAWS, 'hangs', 'hangs', 'exits', 'crashes', 'crashes'];

/** The doctor reports most problems only after a minute. */
const FINDING_MS = 70_000;

/** Some rules of the product change after ten minutes. */
const WALKS_MS = [100_000, 100_000, 100_000, 660_000];

const NODES_MAX = 5;

type Action = MoveOf<GroupUser>;

/** They also happen while a command runs. Each stands here as often as it is likely. */
export const TROUBLES: readonly Action[] = [
  ...action(6, 'sees a member crash', async (user) => {
    const { containers } = user.stage;
    const run = user.pick(containers.running(user.anyGroup().members));
    if (run === undefined) return;
    user.habits.note?.(`> ${run.member} crashes`);
    containers.crash(run);
  }),
  ...action(2, 'loses a node', loseNode),
  ...action(1, 'gets a node back', (user) => user.boot(user.pick(user.nodesOff))),
  ...action(1, 'sees the leader change', (user) => user.stage.changeLeader()),
];

export const ACTIONS: readonly Action[] = [
  ...TROUBLES,
  ...action(2, 'deploys a good version', (user) => deploy(user)),
  ...action(3, 'deploys a bad version', (user) => deploy(user, user.pick(WEIGHTED_FLAWS))),
  ...action(1, 'updates services to a good version', (user) => update(user)),
  ...action(1, 'updates services to a bad version', (user) => update(user, user.pick(WEIGHTED_FLAWS))),
  ...action(2, 'removes the member on which a version has failed', removeFailedMember),
  ...action(2, 'rolls back', (user) => changeStackOrService(user, 'rollback')),
  ...action(2, 'restarts', (user) => changeStackOrService(user, 'restart')),
  ...action(1, 'drains a node at once', (user) => drain(user, '--now')),
  ...action(4, 'drains a node safely', (user) => drain(user, '')),
  ...action(2, 'drains a node with its data', (user) => drain(user, '--move-data')),
  ...action(1, 'activates a node', (user) => user.run(`node activate ${user.pick(user.inactiveNodes) ?? 'w1'}`)),
  ...action(2, 'moves a volume', (user) => place(user, 'move', 1)),
  ...action(1, 'moves a volume to a disk that hangs for a while', moveSlowly),
  ...action(2, 'moves several volumes', (user) => place(user, 'move', user.pick([2, 2, 3]))),
  ...action(1, 'assigns a volume', (user) => place(user, 'assign', user.pick([1, 1, 1, 2]))),
  ...action(2, 'scales', scale),
  ...action(1, 'stops or starts a service', stopOrStart),
  ...action(1, 'adds a node', async (user) => user.stage.joined.length < NODES_MAX && user.addNode()),
  ...action(1, 'removes a node', async (user) => removeNode(user, user.pick(user.nodesOff) ?? (await loseNode(user)))),
  ...action(1, 'goes for a walk', (user) => user.stage.pass(user.pick(WALKS_MS))),
  ...action(4, 'asks the doctor', async (user) => {
    await user.stage.pass(user.pick([0, FINDING_MS, FINDING_MS]));
    await followDoctor(user);
  }),
];

/** A pull request breaks one service of the stack's preview. */
export async function deployPreview(user: GroupUser): Promise<void> {
  const { stage } = user;
  const { shape } = user.anyGroup();
  const broken = user.pick(servicesOf(shape));
  const [good, bad] = [user.newImage(shape), user.newImage(shape, 'hangs')];
  const file = stackFile([{ ...shape, layout: 'services' }], (_, service) => (service === broken ? bad : good));
  await user.succeed(`stack deploy ${PREVIEW} --file ${stage.save(file)} --preview 3d --detach`);
}

export async function removeNode(user: GroupUser, node: string): Promise<void> {
  const { stage } = user;
  await stage.until(`${node} to count as down`, () => stage.joined.some((one) => one.id === node && isDown(one)));
  const outcome = await user.run(`node rm ${node} --force`);
  if (user.isOneIn(2)) await followOutput(user, outcome);
}

function action(weight: number, name: string, make: Action['make']): readonly Action[] {
  return Array.from({ length: weight }, () => ({ name, covers: [], make }));
}

/** One node always stays. */
async function loseNode(user: GroupUser): Promise<string> {
  if (user.nodesOn.length === 1) return user.pick(user.nodesOff);
  const node = user.pick(user.nodesOn);
  await user.powerOff(node, false);
  return node;
}

function deploy(user: GroupUser, flaw?: Flaw): Promise<unknown> {
  const { shape } = user.anyGroup();
  user.images.set(shape, user.newImage(shape, flaw));
  return user.deploy(`--replace-running ${detach(user)}`);
}

/** The next deployment brings the member back. */
async function removeFailedMember(user: GroupUser): Promise<void> {
  const { stage } = user;
  await deploy(user, user.pick<Flaw>(['hangs', 'exits', 'crashes']));
  await stage.pass(FINDING_MS);
  const { shape, members } = user.anyGroup();
  const failed = members.find((member) => stage.containers.lastOf(member)?.flaw !== undefined);
  if (shape.layout !== 'services' || failed === undefined) return;
  // Scaling to 0 deletes the tasks that show the failure.
  if (user.isOneIn(2)) {
    await user.run(`service scale ${failed}=0 --detach`);
    await user.linger();
  }
  await user.run(`service rm ${failed}`);
}

async function update(user: GroupUser, flaw?: Flaw): Promise<void> {
  const group = user.anyGroup();
  const image = user.newImage(group.shape, flaw);
  const all = servicesOf(group.shape).map((service) => `${STACK}_${service}`);
  for (const service of user.pick([all, [user.anyService(group)]]))
    await user.run(`service update ${service} --image ${image} ${detach(user)}`);
}

function changeStackOrService(user: GroupUser, verb: string): Promise<unknown> {
  return user.run(`${user.pick([`stack ${verb} ${STACK}`, `service ${verb} ${user.anyService()}`])} ${detach(user)}`);
}

async function drain(user: GroupUser, flag: string): Promise<void> {
  const outcome = await user.run(`node drain ${user.pick(user.activeNodes) ?? 'w1'} ${flag}`);
  if (user.isOneIn(3)) await followOutput(user, outcome);
}

/** The user mostly looks for a free node first. */
async function place(user: GroupUser, verb: 'move' | 'assign', count: number): Promise<void> {
  const group = user.anyGroup();
  const volumes = new Set<string>();
  while (volumes.size < count) volumes.add(user.pick(volumesOf(group.shape)));
  const node = (user.isOneIn(3) ? undefined : user.pick(user.freeNodes(group))) ?? user.pick(user.nodesOn);
  const flags = verb === 'move' ? `--to ${node} ${user.pick(['', '--replace'])}` : `--node ${node}`;
  await user.run(`data ${verb} ${[...volumes].join(' ')} ${flags}`);
}

/** The group may change between the start of the copy and the switch. */
async function moveSlowly(user: GroupUser): Promise<void> {
  const group = user.anyGroup();
  const node = user.pick(user.freeNodes(group));
  if (node === undefined) return;
  const { localVolumes } = user.stage.world.host(node).executor;
  localVolumes.disk = 'stuck';
  const line = `data move ${user.pick(volumesOf(group.shape))} --to ${node} --replace --timeout 90s`;
  const move = user.start(line);
  for (const member of user.membersIn(line)) user.stage.rules.places(member, move);
  await user.stage.pass(2_000);
  localVolumes.disk = 'well';
  for (let count = 0; count < 2 && !move.isOver; count++) {
    await user.make(user.pick(TROUBLES));
    await user.linger();
  }
  await user.end(move);
}

/** Takes a member away, or brings it back. */
function scale(user: GroupUser): Promise<unknown> {
  const group = user.anyGroup();
  const service = user.anyService(group);
  const full = group.shape.layout === 'replicas' ? group.shape.size : 1;
  const count = replicasOf(user.stage.service(service)) === full ? full - 1 : full;
  return user.run(`service scale ${service}=${count} ${detach(user)}`);
}

function stopOrStart(user: GroupUser): Promise<unknown> {
  const service = user.anyService();
  return user.run(`stack ${user.stage.service(service)?.stopPhase ? 'start' : 'stop'} ${STACK} ${service} --detach`);
}

function detach(user: GroupUser): string {
  return user.isOneIn(4) ? '' : '--detach';
}
