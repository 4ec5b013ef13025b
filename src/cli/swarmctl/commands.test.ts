import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, test } from 'vitest';

import { NodeRole, NodeSchema, NodeSpecSchema, Operator, TaskState, type Node } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { bindService } from '../../rpc/index.js';
import { groupMember, TestWorld, workerNode } from './world.test-helper.js';

let world: TestWorld;

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('node1', 'alpha'));
});

describe('the manager socket', () => {
  test('comes from the default, the environment or the flag, wherever the flag stands', async () => {
    await world.run('node ls');
    world.environment['SWARM_SOCKET'] = '/env.sock';
    await world.run('node ls');
    await world.run('node ls -s /after.sock');
    await world.run('-s /before.sock node ls');
    await world.run('node --socket unix:///between.sock ls');
    expect(world.dialled).toEqual([
      '/var/run/swarmd.sock',
      '/env.sock',
      '/after.sock',
      '/before.sock',
      '/between.sock',
    ]);
  });

  test("gives way only to --context and SWARM_CONTEXT, never to docker's variables", async () => {
    Object.assign(world.environment, { DOCKER_HOST: 'ssh://m1', DOCKER_CONTEXT: 'prod', SWARM_SOCKET: '/env.sock' });
    await world.run('node ls');
    await world.run('--context prod node ls');
    world.environment['SWARM_CONTEXT'] = 'test';
    await world.run('node ls');
    await world.run('node ls -s /flag.sock');
    expect(world.dialled).toEqual(['/env.sock', 'context prod', 'context test', '/flag.sock']);
    expect(await world.run('node ls --context a -s /b')).toMatchObject({
      code: 2,
      err: expect.stringContaining('give one'),
    });
    expect((await world.run('node ls --context ssh://m1')).err).toContain('docker context create');
  });

  test('gives way to the context in hints too', async () => {
    await world.run('service create --name web --image a --detach');
    await world.putTasks(TaskState.RUNNING);
    expect((await world.run('--context prod task why web.2')).err).toContain('swarmctl --context prod service ps web');
  });

  test('is named with a remedy if no manager listens there', async () => {
    const refused = async (): Promise<never> => {
      throw new SwarmError(Code.UNAVAILABLE, 'connection error');
    };
    world.channel = {
      unary: refused,
      serverStream: () => failing(),
      clientStream: refused,
      bidiStream: () => failing(),
      close: () => undefined,
    };
    world.socketProblem = { cause: 'no such file', isDenied: false };
    const { code, err } = await world.run('-s /gone.sock node ls');
    expect(code).toBe(1);
    expect(err).toMatch(
      /^swarmctl: no manager listens at \/gone\.sock \(no such file\): .*--socket.*SWARM_SOCKET.*DIR\/swarmd\.sock.*\n$/,
    );
    world.socketProblem = { cause: 'permission denied', isDenied: true };
    expect((await world.run('node ls')).err).toMatch(
      /^swarmctl: \/var\/run\/swarmd\.sock is not accessible to this user \(permission denied\): run swarmctl as root/,
    );
    world.socketProblem = undefined;
    expect(await world.run('node ls')).toMatchObject({ code: 1, err: 'swarmctl: connection error\n' });
  });
});

describe('wrong usage', () => {
  test.each([
    ['node lss', 'unknown command'],
    ['node ls extra', 'too many arguments'],
    ['node inspect', 'missing required argument'],
    ['node ls --frobnicate', "unknown option '--frobnicate'"],
    ['node ls --format yaml', 'Allowed choices are table, json'],
    ['service create', '--name and --image'],
    ['service create --name a --image b --ports 80', '--ports'],
    ['service update nothing --memory-limit lots', '--memory-limit'],
    ['service create --name a --image b --detach --timeout 5s', '--timeout'],
    ['service scale web', 'service=replicas'],
    ['service scale web=-1', 'whole number'],
    ['service logs web --tail x', '--tail'],
    ['cluster join-token boss', 'worker, manager'],
    ['cluster update', 'nothing to change'],
    ['cluster update --certexpiry soon', '--certexpiry'],
    ['cluster update --rotate-join-token boss', '--rotate-join-token'],
    ['node update alpha', 'nothing to change'],
    ['node update alpha --label x', '--label'],
    ['secret create a --file /x --driver y', 'cannot be used together'],
    ['secret create a --file /missing', 'cannot read /missing'],
    ['secret update a', 'nothing to change'],
    ['network create', '--name'],
    ['network create --name a --subnet x', '--subnet'],
    ['network create --name a --subnet 10.0.0.0/8 --gateway 11.0.0.1', '--gateway'],
    ['network create --name a --opts a=b', '--driver'],
  ])('%s: prints one line that names the mistake, exits with 2 and changes nothing', async (command, text) => {
    const before = world.store.version;
    const { code, out, err } = await world.run(command);
    expect({ code, out }).toEqual({ code: 2, out: '' });
    expect(err).toMatch(/^swarmctl: [^\n]*\n$/);
    expect(err).toContain(text);
    expect(world.store.version).toBe(before);
  });

  test.each([
    ['secret create pw ./file', 'the file goes with -f'],
    ['service create --name web nginx', 'the image goes with --image'],
    ['service create -p 8080:80 nginx', 'instead of -p write --ports 8080:80'],
    ['service create -p8080:80 nginx', 'instead of -p write --ports 8080:80'],
    ['service create --mount=type=bind nginx', 'instead of --mount write --bind'],
    ['-s /manager.sock swarm join-token worker', 'see swarmctl cluster'],
    ['network create --driver overlay net', 'the name goes with --name'],
    ['service update web -e A=1', 'instead of -e write --env-add'],
    ['service create -d --name web --image nginx --limit-cpu 2', 'instead of --limit-cpu write --cpu-limit'],
    ['service create --name web --image nginx --health-cmd=true', '--health-cmd is for the docker command'],
    ['node update alpha --availability drain', 'node drain'],
  ])('%s, as in docker: prints the swarmctl form', async (command, text) => {
    const { code, err } = await world.run(command);
    expect(code).toBe(2);
    expect(err).toMatch(/^swarmctl: [^\n]*\n$/);
    expect(err).toContain(text);
  });

  test('a missing command prints the help', async () => {
    expect(await world.run('')).toMatchObject({ code: 2, out: '', err: expect.stringContaining('Usage: swarmctl') });
    expect(await world.run('service')).toMatchObject({ code: 2, err: expect.stringContaining('scale') });
    const { code, err, out } = await world.run('service --help');
    expect([code, err, out]).toEqual([0, '', expect.stringContaining('rollback')]);
    for (const text of [out, (await world.run('service create --help')).out]) {
      expect(Math.max(...text.split('\n').map((line) => line.length))).toBeLessThanOrEqual(80);
    }
  });

  test('version prints the version', async () => {
    expect(await world.run('version')).toEqual({ code: 0, out: 'swarmctl 1.2.3\n', err: '' });
    expect(await world.run('--version')).toEqual({ code: 0, out: '1.2.3\n', err: '' });
    expect(JSON.parse((await world.run('version --json')).out)).toEqual({ version: '1.2.3' });
  });
});

describe('objects are found', () => {
  beforeEach(async () => {
    await world.put('node', workerNode('nodf2', 'beta'));
    await world.put('node', workerNode('nodf3', 'beta'));
  });

  test('by id, name or prefix of the id', async () => {
    for (const given of ['node1', 'alpha', 'node']) {
      expect((await world.run(`node inspect ${given} --json`)).out).toContain('"id": "node1"');
    }
  });

  test('by the word self, if the manager reports its node', async () => {
    world.extraServices = [bindService(Operator, { examine: async () => ({ self: { nodeId: 'nodf2' } }) })];
    expect((await world.run('node inspect self --json')).out).toContain('"id": "nodf2"');
    world.extraServices = [];
    expect((await world.run('node inspect self')).err).toMatch(/^swarmctl: node self not found: .* write its name/);
  });

  test('unless none or several match', async () => {
    expect(await world.run('node inspect beta')).toMatchObject({
      code: 1,
      err: 'swarmctl: node beta is ambiguous: 2 nodes have that name (nodf2, nodf3)\n',
    });
    expect((await world.run('node inspect nod')).err).toContain('3 nodes have that id prefix (node1, nodf2, nodf3)');
    expect(await world.run('task inspect zzz')).toMatchObject({ code: 1, err: 'swarmctl: task zzz not found\n' });
  });
});

describe('nodes', () => {
  test('are listed as a table, ids or JSON', async () => {
    expect((await world.run('node ls')).out).toBe(
      'ID     Name   Membership  Status  Availability  Manager Status\nnode1  alpha  PENDING     READY   ACTIVE\n',
    );
    expect((await world.run('node ls -q')).out).toBe('node1\n');
    expect(JSON.parse((await world.run('node ls --format json')).out)).toMatchObject([
      { id: 'node1', status: { state: 'READY' }, description: { resources: { nanoCpus: 2_000_000_000 } } },
    ]);
  });

  test('are shown in detail', async () => {
    const { out } = await world.run('node inspect alpha');
    for (const text of ['Hostname', 'alpha', 'zone', '4 GiB', 'READY', 'ACTIVE']) expect(out).toContain(text);
  });

  test('change their availability, role and labels', async () => {
    const spec = (): unknown => world.store.view((tx) => tx.get('node', 'node1')?.spec);
    expect(await world.run('node drain alpha --now')).toEqual({ code: 0, out: 'alpha\n', err: '' });
    expect(spec()).toMatchObject({ availability: 2 });
    expect(await world.run('node drain alpha --now')).toEqual({
      code: 0,
      out: '',
      err: 'node alpha: nothing to change\n',
    });
    await world.run('node pause alpha');
    expect(spec()).toMatchObject({ availability: 1 });
    await world.run('node activate alpha');
    expect(spec()).toMatchObject({ availability: 0 });
    expect(await world.runInTime('node promote alpha')).toMatchObject({ code: 1, out: 'alpha\n' });
    expect(spec()).toMatchObject({ desiredRole: NodeRole.MANAGER });
    await world.run('node update alpha --add-label disk=ssd,rack=1 --rm-label zone');
    expect(spec()).toMatchObject({ annotations: { labels: { disk: 'ssd', rack: '1' } } });
  });

  async function demote(names: string) {
    let isOver = false;
    const result = world.run(`node demote ${names}`).finally(() => (isOver = true));
    await world.clock.runUntil(() => isOver, 60_000);
    return result;
  }

  test('show the status of managers, and refuse demotions that would lose the quorum', async () => {
    const manager = (id: string, name: string): Node => ({
      ...workerNode(id, name),
      role: NodeRole.MANAGER,
      spec: create(NodeSpecSchema, { desiredRole: NodeRole.MANAGER }),
    });
    await world.put('node', manager('node1', 'alpha'));
    await world.put('node', manager('node2', 'beta'));
    world.members = [groupMember('node1', '10.0.0.1', { leader: true })];
    const standing = async (): Promise<readonly string[]> =>
      (await world.run('node ls')).out
        .split('\n')
        .slice(1, -1)
        .map((line) => line.split('ACTIVE')[1]?.trim() ?? '');
    expect(await standing()).toEqual(['REACHABLE *', 'UNKNOWN']);
    expect(await world.run('node demote beta')).toMatchObject({ code: 0 });
    await world.runInTime('node promote beta');
    world.members = [...world.members, groupMember('node2', '10.0.0.2', { reachable: false })];
    expect(await standing()).toEqual(['REACHABLE *', 'UNREACHABLE']);
    expect((await world.run('node inspect beta')).out).toMatch(/Raft status +: UNREACHABLE\n +Leader +: no\n/);
    expect(await world.run('node demote beta')).toMatchObject({
      code: 1,
      err: "swarmctl: can't remove member from the raft: this would result in a loss of quorum\n",
    });
    expect((await world.run('node rm -f beta')).err).toContain('It must be demoted to worker before removal');
    await world.put('node', manager('node3', 'gamma'));
    world.members = [...world.members, groupMember('node3', '10.0.0.3')];
    expect(await demote('alpha beta gamma')).toMatchObject({
      code: 1,
      out: 'alpha\nbeta\n',
      err: expect.stringMatching(
        /^swarmctl: attempting to demote the last manager of the swarm\n.*may not be complete/,
      ),
    });
  });

  test('are demoted only when they have left the quorum', async () => {
    const spec = create(NodeSpecSchema, { desiredRole: NodeRole.MANAGER });
    const names = ['alpha', 'beta', 'gamma'];
    for (const [at, name] of names.entries()) {
      await world.put('node', { ...workerNode(`node${at + 1}`, name), role: NodeRole.MANAGER, spec });
    }
    world.members = names.map((_, at) => groupMember(`node${at + 1}`, `10.0.0.${at + 1}`, { leader: at === 0 }));
    expect(await demote('gamma')).toMatchObject({
      code: 0,
      err: expect.stringContaining('may not be complete'),
    });
    await world.run('node promote gamma');
    world.clock.setTimer(3_000, () => (world.members = world.members.slice(0, 2)));
    expect(await demote('gamma')).toMatchObject({ code: 0, out: 'gamma\n', err: '' });
    expect(world.members).toHaveLength(2);
  });

  test('that cannot be removed are reported, and the others are still removed', async () => {
    const refusal = await world.run('node rm alpha');
    expect(refusal.code).toBe(1);
    expect(refusal.err).toMatch(/^swarmctl: node node1 is not down/);
    await world.put('node', create(NodeSchema, { id: 'node2', description: { hostname: 'beta' } }));
    expect(await world.run('node rm nothing beta')).toEqual({
      code: 1,
      out: 'beta\n',
      err: 'swarmctl: node nothing not found\n',
    });
    expect(await world.run('node rm --force alpha')).toMatchObject({ code: 0 });
    expect((await world.run('node ls -q')).out).toBe('');
  });
});

function failing(): AsyncIterable<never> {
  return { [Symbol.asyncIterator]: () => ({ next: () => Promise.reject(new Error('not reached')) }) };
}
