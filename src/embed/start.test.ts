// Real nodes in the test's process, on loopback.
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, type AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';

import { afterAll, describe, expect, it, onTestFinished, vi } from 'vitest';

import { DAY_MS } from '../base/index.js';
import { connect } from '../client/index.js';
import { DockerClient } from '../platform/index.js';
import { processesWith } from '../platform/system/proc.js';
import { ClientError, inProcessExecutor, startNode, type EmbeddedNode, type NodeOptions } from './index.js';

const PATIENTLY = { timeout: 60_000 };
const TOKEN = `SWMTKN-1-${'0'.repeat(50)}-${'0'.repeat(25)}`;
const SECRET = '0123456789abcdef';

const root = mkdtempSync(`${tmpdir()}/embed-`);
afterAll(() => rmSync(root, { recursive: true }));

function newDirectory(): string {
  return mkdtempSync(`${root}/n`);
}

function start(options: Partial<NodeOptions> = {}): Promise<EmbeddedNode> {
  const executor = inProcessExecutor((task, signal) => task.sleep(DAY_MS, signal));
  return startNode({ stateDir: newDirectory(), executor, ...options });
}

async function refusalOf(options: unknown): Promise<string> {
  const error: unknown = await start(options as NodeOptions).then(
    (node) => node.close(),
    (thrown: unknown) => thrown,
  );
  expect(error).toBeInstanceOf(ClientError);
  return (error as ClientError).message;
}

async function takenPort(): Promise<number> {
  const server = createServer((socket) => socket.destroy()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  return (server.address() as AddressInfo).port;
}

describe('an embedded node', () => {
  it('creates a swarm, which another joins, and in which that one is promoted and demoted', async () => {
    await using manager = await start({ hostname: 'one' });
    await using other = await start({ hostname: 'two', labels: { rack: 'r=2' }, join: manager.invite() });
    expect([manager.role, other.role, other.status.state]).toEqual(['manager', 'worker', 'active']);
    await expect(other.client.nodes.list()).rejects.toThrow('this node is a worker');
    expect(() => other.invite()).toThrow('this node is a worker');

    await manager.client.services.create({ name: 'web', task: { container: { image: 'web' } }, global: {} });
    await vi.waitUntil(async () => (await manager.client.services.status('web')).runningTasks === 2, PATIENTLY);
    expect((await manager.client.nodes.get('two')).description?.engine?.labels).toMatchObject({ rack: 'r=2' });

    await manager.client.nodes.update(other.id, (spec) => ({ ...spec, desiredRole: 'manager' }));
    await vi.waitUntil(() => other.role === 'manager', PATIENTLY);
    expect((await other.client.nodes.list({ role: 'manager' })).length).toBe(2);
    await vi.waitFor(
      () => manager.client.nodes.update(other.id, (spec) => ({ ...spec, desiredRole: 'worker' })),
      PATIENTLY,
    );
    await vi.waitUntil(() => other.role === 'worker', PATIENTLY);
  });

  it('resumes with its identity, its address and its state, and moves when the options say so', async () => {
    const stateDir = newDirectory();
    const first = await start({ stateDir });
    await first.client.configs.create({ name: 'kept', data: 'x' });
    const { id } = first;
    const invitation = first.invite('manager');
    await first.close();
    expect(first.status.state).toBe('inactive');

    const second = await start({ stateDir });
    expect([second.id, second.invite('manager'), (await second.client.configs.list()).length]).toEqual([
      id,
      invitation,
      1,
    ]);
    await second.close();

    await using moved = await start({ stateDir, listen: '127.0.0.1:0', advertise: '127.0.0.1:1' });
    expect(moved.invite().address).toBe('127.0.0.1:1');
  });

  it('leaves its swarm as a worker, or as a manager that the others can do without', async () => {
    const stateDir = newDirectory();
    const first = await start({ stateDir });
    await expect(first.leave()).rejects.toThrow("the swarm's state would be erased with its last manager");
    await first.client.configs.create({ name: 'kept', data: 'x' });
    await using second = await start({ join: first.invite('manager') });
    await (await start({ join: first.invite() })).leave();
    await first.leave();
    expect([first.status.state, readdirSync(`${stateDir}/swarm`)]).toEqual(['inactive', []]);
    expect(await second.client.nodes.list({ role: 'manager' })).toMatchObject([{ id: second.id }]);
    await second.client.configs.remove('kept');
    await second.leave({ force: true });
    expect(second.status.state).toBe('inactive');
  });

  it('tells its program that it was removed, and joins again at the next start with join', async () => {
    const stateDir = newDirectory();
    await using manager = await start();
    const worker = await start({ stateDir, join: manager.invite() });
    const { id } = worker;
    await manager.client.nodes.remove(id, { force: true });
    expect((await worker.failed).message).toMatch(/^this node was removed from its swarm: start it with join/);
    await worker.close();
    expect(await refusalOf({ stateDir })).toMatch(/^this node was removed from its swarm: pass join/);
    await using again = await start({ stateDir, join: manager.invite() });
    expect([again.status.state, again.id === id]).toEqual(['active', false]);
  });

  it('leaves the tasks of the default executor running when it closes, and ends them when it leaves', async () => {
    const stateDir = newDirectory();
    const variable = `OWNER=${stateDir}`;
    const first = await startNode({ stateDir });
    const container = { image: 'any', command: ['sleep', '1000'], env: [variable] };
    await first.client.services.create({ name: 'web', task: { container } });
    await vi.waitUntil(async () => (await first.client.services.status('web')).runningTasks === 1, PATIENTLY);
    await first.close();
    const afterClose = processesWith(variable);
    await (await startNode({ stateDir })).leave({ force: true });
    expect([afterClose.length > 0, processesWith(variable)]).toEqual([true, []]);
  });

  it('is reached at the name that it advertises', async () => {
    await using manager = await start({ advertise: 'localhost' });
    await using other = await start({ advertise: 'localhost', join: manager.invite('manager') });
    const addresses = (await other.client.nodes.list()).map(({ managerStatus }) => managerStatus?.addr);
    expect(addresses).toEqual([expect.stringMatching(/^localhost:\d+$/), expect.stringMatching(/^localhost:\d+$/)]);
  });

  it('serves swarmctl and, if asked, the docker command', async () => {
    const dockerSocket = `${newDirectory()}/docker.sock`;
    await using node = await start({ dockerSocket });
    using client = await connect({ socket: node.controlSocket });
    expect(await client.nodes.list()).toMatchObject([{ id: node.id }]);
    const docker = new DockerClient(`unix://${dockerSocket}`);
    onTestFinished(() => docker.close());
    expect(await docker.json({ method: 'GET', path: '/nodes' }, AbortSignal.timeout(60_000))).toMatchObject([
      { ID: node.id },
    ]);
  });

  it('needs its key once it is locked, and continues alone when it is forced to', async () => {
    const stateDir = newDirectory();
    const first = await start({ stateDir });
    await first.client.cluster.update((spec) => ({ ...spec, encryptionConfig: { autoLockManagers: true } }));
    const unlockKey = await first.client.cluster.unlockKey();
    const lost = await start({ join: first.invite('manager') });
    await Promise.all([lost.close(), first.close()]);
    expect(await refusalOf({ stateDir })).toMatch(/^unlockKey is missing/);
    expect(await refusalOf({ stateDir, unlockKey: `SWMKEY-1-${'A'.repeat(43)}` })).toMatch(
      /^unlockKey does not unlock/,
    );
    await using alone = await start({ stateDir, unlockKey, forceNewCluster: true });
    expect(await alone.client.configs.create({ name: 'written', data: 'x' })).toMatchObject({
      spec: { name: 'written' },
    });
  });

  it('erases nothing when forceNewCluster stays in its options', async () => {
    const options = { stateDir: newDirectory(), forceNewCluster: true };
    await (await start({ stateDir: options.stateDir })).close();
    const first = await start(options);
    await using second = await start({ join: first.invite('manager') });
    await using _third = await start({ join: first.invite('manager') });
    await first.close();
    await second.client.configs.create({ name: 'meanwhile', data: 'x' });
    await using again = await start(options);
    expect(await again.client.configs.list()).toMatchObject([{ spec: { name: 'meanwhile' } }]);
  });

  it.each([
    ['the others have gone on without it', false],
    ['it completes a majority with one that has later changes', true],
  ])('erases nothing with forceNewCluster if %s', async (_case, isThirdLost) => {
    const stateDir = newDirectory();
    await using first = await start();
    await using third = await start({ join: first.invite('manager') });
    await (await start({ stateDir, join: first.invite('manager') })).close();
    await first.client.configs.create({ name: 'meanwhile', data: 'x' });
    if (isThirdLost) await third.close();
    await using again = await start({ stateDir, forceNewCluster: true });
    expect(await again.client.configs.list()).toMatchObject([{ spec: { name: 'meanwhile' } }]);
  });

  it('stops the processes of an earlier run when it resumes with an executor of its caller', async () => {
    const stateDir = newDirectory();
    const first = await start({ stateDir, executor: 'process' });
    const mark = `LEFT_BY=${first.id}`;
    const container = { image: 'none', command: ['sleep', '100'], env: [mark] };
    await first.client.services.create({ name: 'web', task: { container } });
    await vi.waitUntil(async () => (await first.client.services.status('web')).runningTasks === 1, PATIENTLY);
    await first.close();
    expect(processesWith(mark)).not.toEqual([]);
    await using _again = await start({ stateDir });
    await vi.waitFor(() => expect(processesWith(mark)).toEqual([]), { timeout: 10_000 });
  });

  it('logs through the logger of its caller, even if that throws', async () => {
    const messages: string[] = [];
    const write = (_fields: unknown, message: string): never => {
      messages.push(message);
      throw new Error('the log is full');
    };
    await using node = await start({ logger: { debug: write, info: write, warn: write, error: write } });
    expect([node.status.state, messages]).toEqual(['active', expect.arrayContaining(['created a new cluster'])]);
  });

  it('gives up its start, or closes, when its signal aborts', async () => {
    const stateDir = newDirectory();
    const silent = createServer(() => joining.abort(new Error('enough'))).listen(0, '127.0.0.1');
    onTestFinished(() => void silent.close());
    await once(silent, 'listening');
    const joining = new AbortController();
    const join = { address: `127.0.0.1:${(silent.address() as AddressInfo).port}`, token: TOKEN };
    await expect(start({ stateDir, join, signal: joining.signal })).rejects.toThrow('enough');

    const later = new AbortController();
    const node = await start({ stateDir, signal: later.signal });
    later.abort();
    await vi.waitUntil(() => node.status.state === 'inactive', PATIENTLY);
    await node.close();
  });

  it('says why it cannot start, and leaves the directory usable', async () => {
    const stateDir = newDirectory();
    const address = `127.0.0.1:${await takenPort()}`;
    expect(await refusalOf({ stateDir, listen: address })).toMatch(/^listen: .*choose another address$/);
    expect(await refusalOf({ stateDir, join: { address, token: TOKEN } })).toMatch(
      `join: cannot join the swarm at ${address}: `,
    );
    expect(await refusalOf({ stateDir, dockerSocket: '/dev/null/docker.sock' })).toMatch(/^dockerSocket: /);
    expect(await refusalOf({ stateDir, forceNewCluster: true })).toMatch(/^forceNewCluster: .* holds no node/);

    await using node = await start({ stateDir });
    expect(await refusalOf({ stateDir })).toMatch(/^stateDir: .* is in use/);
    expect(await refusalOf({ join: { ...node.invite(), token: TOKEN } })).toMatch(/^join: /);
    expect(await node.client.nodes.list()).toHaveLength(1);

    const plain = newDirectory();
    mkdirSync(`${plain}/certificates`);
    writeFileSync(`${plain}/file`, '');
    expect(await refusalOf({ stateDir: plain })).toMatch(/^stateDir: .* holds the node of a swarmd/);
    expect(await refusalOf({ stateDir: `${plain}/file/below` })).toMatch(/^stateDir: /);
  });

  it.each<readonly [object, string]>([
    [{ stateDir: undefined }, 'stateDir is missing'],
    [{ stateDir: '' }, 'stateDir must be a path'],
    [{ joinAddr: 'a:1' }, 'there is no option joinAddr, only stateDir, executor, join,'],
    [{ executor: 'podman' }, "executor must be 'process', 'docker', or an object"],
    [{ executor: { start() {}, stop() {} } }, 'executor.wait must be a function'],
    [{ executor: { start() {}, wait() {}, stop() {}, timeoutMs: 0 } }, 'executor.timeoutMs must be a number above 0'],
    [{ executor: () => ({}) }, 'executor is a function: call it'],
    [{ join: 'a:1' }, 'join must be { address, token }'],
    [{ join: { address: 'a', token: TOKEN } }, "join.address must be a manager's host:port"],
    [{ join: { address: 'a:1', token: 'hidden' } }, 'join.token must be SWMTKN-1-…'],
    [{ listen: 2377 }, 'listen must be IP:port'],
    [{ advertise: '0.0.0.0' }, 'advertise must be an IP address'],
    [{ advertise: 'a b' }, 'advertise must be an IP address or a DNS name'],
    [{ peers: ['a:1', 'a:1'], secret: SECRET }, 'peers must be a list of different addresses'],
    [{ peers: ['a'], secret: SECRET }, 'peers must be a list of different addresses'],
    [{ peers: ['a:1'], secret: SECRET, join: { address: 'a:1', token: TOKEN } }, 'join and peers exclude each other'],
    [{ peers: ['a:1'], secret: SECRET, advertise: 'b:1' }, 'advertise must be one of peers'],
    [{ peers: ['a:1'], secret: SECRET, listen: '0.0.0.0:0' }, 'listen needs a port above 0'],
    [{ peers: ['a:1'] }, 'peers need a secret'],
    [{ peers: ['a:1'], secret: 'hidden' }, 'secret must be a random text of at least 16 characters'],
    [{ secret: SECRET }, 'secret is only for peers'],
    [{ labels: { rack: 1 } }, 'labels must be an object of texts'],
    [{ controlSocket: `/${'s'.repeat(107)}` }, 'choose another with controlSocket'],
    [{ dockerSocket: 'unix:///docker.sock' }, 'dockerSocket must be a path'],
    [{ dockerSocket: 'same', controlSocket: './same' }, 'dockerSocket and controlSocket must be different'],
    [{ engineAddr: 'unix:///engine.sock' }, "engineAddr is only for the executor 'docker'"],
    [{ unlockKey: 'hidden' }, 'unlockKey must be SWMKEY-1-…'],
    [{ logger: { info() {} } }, 'logger must be an object with the functions'],
  ])('refuses %j by name, before it writes anything', async (options, text) => {
    const stateDir = newDirectory();
    const message = await refusalOf({ stateDir, ...options });
    expect(message).toContain(text);
    expect([message.includes('hidden'), readdirSync(stateDir)]).toEqual([false, []]);
  });
});
