import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it, vi } from 'vitest';

import { InterruptedExit, TemporaryError, type Dependencies } from '../../../agent/exec/index.js';
import {
  Mount_BindOptions_Propagation,
  LogSubscriptionOptionsSchema,
  Mount_Type,
  NETWORK_COPY_LABEL,
  pluginRuntime,
  PluginSpecSchema,
  SecretSchema,
  TaskSchema,
  taskName,
  TaskState,
  TaskStatusSchema,
} from '../../../api/index.js';
import { SILENT_LOGGER, canceled, type Timer } from '../../../base/index.js';
import { SystemClock } from '../../../platform/clock.js';
import { CryptoRandom } from '../../../platform/random.js';
import { PREVIEW_LABEL, RELABEL_LABEL } from '../../../specs/labels.js';
import { createRequest } from './container-config.js';
import type { DockerController } from './controller.js';
import { DockerExecutor } from '../executor.js';
import { FakeEngine, type Container, type Mishap } from '../engine/fake-engine.test-helper.js';

/** Timeout for steps that depend on other processes. */
const BUSY_MACHINE_MS = 60_000;

const NEVER = new AbortController().signal;

/** The engine drops the connection at the first request to this path. */
function awayAt(path: string): Mishap {
  let isOver = false;
  return ({ url }, response) => {
    if (isOver || url?.includes(path) !== true) return false;
    isOver = true;
    response.destroy();
    return true;
  };
}

/** A clock without delays. */
class HastyClock extends SystemClock {
  override setTimer(_delayMs: number, callback: () => void): Timer {
    return super.setTimer(0, callback);
  }
}

/** Lines of standard output from `time text` pairs, in the engine's format with timestamps and details. */
function frames(...lines: readonly string[]): Buffer {
  return Buffer.concat(
    lines.map((line) => {
      const [time, text] = line.split(' ');
      const data = Buffer.from(`2026-01-01T00:00:0${time}Z  ${text}\n`);
      return Buffer.concat([Buffer.from([1, 0, 0, 0, 0, 0, 0, data.length]), data]);
    }),
  );
}

const DEPENDENCIES: Dependencies = {
  secret: (id) => create(SecretSchema, { id, spec: { data: Buffer.from('psst') } }),
  config: () => undefined,
  volume: () => undefined,
};
const NETWORKS = ['front', 'back'].map((name) => ({ network: { id: name, spec: { annotations: { name } } } }));
const TOKEN = { secretId: 's', secretName: 's', target: { case: 'file' as const, value: { name: 'token' } } };
const TASK = create(TaskSchema, {
  id: 'task1',
  slot: 1n,
  serviceAnnotations: { name: 'web' },
  networks: NETWORKS,
  spec: { runtime: { case: 'container', value: { image: 'nginx', secrets: [TOKEN] } } },
});

let dir: string;
let engine: FakeEngine;
let executor: DockerExecutor;
let controller: DockerController;

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'swarmkit-docker-'));
  engine = new FakeEngine();
  const socket = join(dir, 'engine.sock');
  await new Promise<void>((resolve) => engine.server.listen(socket, resolve));
  executor = new DockerExecutor(
    { engineAddr: `unix://${socket}`, runtimeDir: join(dir, 'run'), stateDir: dir },
    { clock: new HastyClock(), random: new CryptoRandom(), log: SILENT_LOGGER },
  );
  controller = executor.controller(TASK, DEPENDENCIES) as DockerController;
});
afterEach(async () => {
  await executor.close();
  engine.server.close();
  engine.server.closeAllConnections();
  rmSync(dir, { recursive: true, force: true });
});

it('warns once about an engine with the firewall backend nftables, and names the flag', async () => {
  const warn = vi.fn<(fields: object) => void>();
  const networkProcess = { driver: 'test', connect: () => Promise.reject(new Error('not started')) };
  const own = new DockerExecutor(
    { engineAddr: `unix://${join(dir, 'engine.sock')}`, stateDir: dir },
    { clock: new SystemClock(), random: new CryptoRandom(), log: { ...SILENT_LOGGER, warn }, networkProcess },
  );
  for (const Driver of ['iptables', 'nftables', 'nftables']) {
    engine.info = { FirewallBackend: { Driver } };
    await own.describe(NEVER);
  }
  await own.close();
  expect(warn.mock.calls.map(([fields]) => fields)).toEqual([
    { remedy: expect.stringContaining('"bridge-accept-fwmark": "0x53574b"') },
  ]);
});

describe('a task that is held back', () => {
  function controllerWith(driver: string): DockerController {
    const volumeOptions = driver === '' ? {} : { driverConfig: { name: driver } };
    const mounts = [{ type: Mount_Type.VOLUME, source: 'disk', target: '/data', volumeOptions }];
    const spec = { runtime: { case: 'container' as const, value: { image: 'nginx', mounts } } };
    const task = create(TaskSchema, { id: 'task2', slot: 1n, desiredState: TaskState.READY, spec });
    return executor.controller(task, DEPENDENCIES) as DockerController;
  }

  it.each([
    ['its mount names', 'rexray'],
    ['an external volume has', ''],
  ])('gets its image, but its container only at the start, if %s a plugin', async (_, driver) => {
    engine.mishap = ({ url }, response) =>
      url?.endsWith('/volumes/disk') === true && !!response.end('{"Driver":"rexray"}');
    const held = controllerWith(driver);
    await held.prepare(NEVER);
    expect([engine.images.size > 0, engine.made]).toEqual([true, 0]);
    await held.start(NEVER);
    expect([...engine.containers.values()]).toMatchObject([{ status: 'running' }]);
  });

  it('is rejected if its image is missing', async () => {
    engine.mishap = ({ url }, response) =>
      url?.includes('/images/') === true && !!response.writeHead(404).end('{"message":"No such image"}');
    await expect(controllerWith('rexray').prepare(NEVER)).rejects.toThrow('No such image');
  });

  it('gets its container at once if its volume is local', async () => {
    await controllerWith('local').prepare(NEVER);
    expect(engine.made).toBe(1);
  });
});

describe('a preview', () => {
  const previewWith = (container: object) =>
    create(TaskSchema, {
      id: 'task2',
      serviceAnnotations: { name: 'pr-1_web' },
      spec: {
        runtime: { case: 'container', value: { image: 'nginx', labels: { [PREVIEW_LABEL]: '' }, ...container } },
      },
    });

  it.each([
    [0n, 1024],
    [100n, 100],
    [5000n, 1024],
  ])('yields whatever its spec says, with a limit of %i processes there', (pidsLimit, PidsLimit) => {
    expect(createRequest(previewWith({ pidsLimit, oomScoreAdj: -1000n }), { boundFiles: [] })).toMatchObject({
      HostConfig: { OomScoreAdj: 1000, CpuShares: 16, PidsLimit },
    });
  });
});

it('measures the build cache of an engine that refuses old API versions', async () => {
  engine.versions = { oldest: '1.44', newest: '1.52' };
  engine.lists = { 'system/df': { BuildCache: [{ Size: 5 }, { Size: 7, Shared: true }] } };
  expect(await executor.storage.buildCacheBytes?.(NEVER)).toBe(5);
});

it('describes the node all the same if containerd does not answer, and warns once', async () => {
  const warn = vi.fn<() => void>();
  const own = new DockerExecutor(
    { engineAddr: `unix://${join(dir, 'engine.sock')}`, stateDir: dir },
    { clock: new SystemClock(), random: new CryptoRandom(), log: { ...SILENT_LOGGER, warn } },
  );
  const DriverStatus = [['driver-type', 'io.containerd.snapshotter.v1']];
  engine.info = { Name: 'w1', DriverStatus, Containerd: { Address: join(dir, 'nobody.sock') } };
  for (let times = 0; times < 2; times++) expect((await own.describe(NEVER)).hostname).toBe('w1');
  expect(await own.imageSpace()).toBeUndefined();
  await own.close();
  expect(warn).toHaveBeenCalledOnce();
});

describe('a task in a container', () => {
  it('joins all its networks even if the engine fails while it connects them', async () => {
    engine.mishap = awayAt('/networks/back/connect');
    await expect(controller.prepare(NEVER)).rejects.toThrow(TemporaryError);
    await controller.prepare(NEVER);
    expect(Object.keys(engine.containers.get(taskName(TASK))?.networks ?? {})).toEqual(['front', 'back']);
  });

  it('removes a network of an earlier swarm that is in the way of its own', async () => {
    const left = { Id: 'left', Name: 'swarm-old', Labels: { 'com.docker.swarm.network.id': 'old' } };
    const removed: string[] = [];
    engine.mishap = ({ method, url = '' }, response) => {
      const { pathname } = new URL(url.replace(/^\/v[\d.]+/, ''), 'http://engine');
      if (method === 'DELETE') removed.push(pathname);
      const isInTheWay = removed.length === 0 && pathname === '/networks/create';
      if (isInTheWay) response.statusCode = 403;
      if (isInTheWay) response.end('{"message":"Pool overlaps with other one on this address space"}');
      else if (pathname === '/networks') response.end(JSON.stringify(removed.length === 0 ? [left] : []));
      else return false;
      return true;
    };
    await controller.prepare(NEVER);
    expect(removed).toEqual(['/networks/left']);
    expect(Object.keys(engine.containers.get(taskName(TASK))?.networks ?? {})).toEqual(['front', 'back']);
  });

  it('pulls its image again if the engine fails during the first pull', async () => {
    engine.mishap = awayAt('/images/create');
    await expect(controller.prepare(NEVER)).rejects.toThrow(TemporaryError);
    await controller.prepare(NEVER);
    expect(engine.containers.size).toBe(1);
  });

  it('gets its container, image and networks again if a prune removes them while it waits', async () => {
    await controller.prepare(NEVER);
    engine.remove(taskName(TASK));
    engine.images.clear();
    engine.mishap = awayAt('/networks/back/connect');
    await expect(controller.start(NEVER)).rejects.toThrow(TemporaryError);
    await expect(controller.start(NEVER)).rejects.toThrow('is created again');
    await controller.start(NEVER);
    expect(engine.containers.get(taskName(TASK))).toMatchObject({
      status: 'running',
      networks: { front: {}, back: {} },
    });
  });

  it('gets its container again if that is removed just before the start', async () => {
    await controller.prepare(NEVER);
    engine.mishap = ({ url = '' }) => {
      if (url.endsWith('/start') && engine.made === 1) engine.remove(taskName(TASK));
      return false;
    };
    await expect(controller.start(NEVER)).rejects.toThrow(TemporaryError);
    await expect(controller.start(NEVER)).rejects.toThrow(TemporaryError);
    await controller.start(NEVER);
    expect([engine.made, engine.containers.get(taskName(TASK))?.status]).toEqual([2, 'running']);
  });

  it('gets no second container if its command may have run, under this agent or an earlier one', async () => {
    await controller.prepare(NEVER);
    engine.mishap = awayAt('/start');
    await expect(controller.start(NEVER)).rejects.toThrow(TemporaryError);
    engine.remove(taskName(TASK));
    const status = create(TaskStatusSchema, { state: TaskState.STARTING });
    for (const each of [controller, executor.controller({ ...TASK, status }, DEPENDENCIES)]) {
      await expect(each.start(NEVER)).rejects.toThrow('No such container');
    }
    expect(engine.made).toBe(1);
  });

  it.for([
    { actions: ['die'], isInterrupted: false },
    { actions: ['kill', 'die'], isInterrupted: true },
    { actions: [], isInterrupted: true },
  ])('tells a crash from an interruption by the events $actions', async ({ actions, isInterrupted }) => {
    await controller.prepare(NEVER);
    await controller.start(NEVER);
    const ended = { Id: 'c1', State: { Status: 'exited', ExitCode: 255 }, Config: {}, NetworkSettings: {} };
    const events = actions.map((Action) => ({ Action, Actor: { ID: 'c1', Attributes: { signal: '15' } } }));
    engine.mishap = ({ url = '' }, response) => {
      if (url.endsWith('/json')) response.end(JSON.stringify(ended));
      else if (url.includes('until=')) response.end(events.map((event) => `${JSON.stringify(event)}\n`).join(''));
      return response.writableEnded;
    };
    const patient = new DockerExecutor(
      { engineAddr: `unix://${join(dir, 'engine.sock')}`, runtimeDir: join(dir, 'run'), stateDir: dir },
      { clock: new SystemClock(), random: new CryptoRandom(), log: SILENT_LOGGER },
    );
    const error = await patient
      .controller(TASK, DEPENDENCIES)
      .wait(NEVER)
      .catch((thrown: unknown) => thrown);
    await patient.close();
    expect(error).toMatchObject({ exitCode: 255 });
    expect(error instanceof InterruptedExit).toBe(isInterrupted);
  });

  it('keeps its secrets while the engine is unreachable', async () => {
    await controller.prepare(NEVER);
    await controller.start(NEVER);
    engine.mishap = awayAt('/json');
    await expect(controller.wait(NEVER)).rejects.toThrow(TemporaryError);
    expect(existsSync(join(dir, 'run', TASK.id))).toBe(true);
  });

  it.each([
    ['name=selinux', 'Binds', 'Mounts', (source: string): unknown => `${source}:/run/secrets/token:ro,Z`],
    [
      'name=apparmor',
      'Mounts',
      'Binds',
      (Source: string): unknown => expect.objectContaining({ Source, ReadOnly: true }),
    ],
  ])('has its secrets at an engine with %s in %s alone', async (option, field, unused, entry) => {
    engine.info = { SecurityOptions: [option] };
    await controller.prepare(NEVER);
    expect(engine.hostConfig).toHaveProperty(field, [entry(join(dir, 'run', TASK.id, 'secrets/0'))]);
    expect(engine.hostConfig).not.toHaveProperty(unused);
  });

  it('has the sources of its bind mounts labelled as it asks, at the same level as other tasks with them', async () => {
    const mounts = [
      { type: Mount_Type.BIND, source: '/srv/db', target: '/db' },
      {
        type: Mount_Type.BIND,
        source: '/srv/www',
        target: '/www',
        readonly: true,
        bindOptions: { propagation: Mount_BindOptions_Propagation.RSLAVE },
      },
      { type: Mount_Type.BIND, source: '/srv/plain', target: '/plain' },
    ];
    const value = { image: 'app', mounts, labels: { [RELABEL_LABEL]: '/db:Z,/www:z' } };
    const made = [];
    for (const id of ['first', 'second']) {
      const task = create(TaskSchema, { id, spec: { runtime: { case: 'container', value } } });
      await executor.controller(task, DEPENDENCIES).prepare(NEVER);
      made.push(engine.hostConfig);
    }
    expect(made[0]).toMatchObject({
      Binds: ['/srv/db:/db:rw,Z', '/srv/www:/www:ro,z,rslave'],
      Mounts: [{ Target: '/plain' }],
      SecurityOpt: [expect.stringMatching(/^label=level:s0:c\d+,c\d+$/)],
    });
    expect(made[1]).toEqual(made[0]);
  });

  it('is rejected if it has secrets and the engine does not tell how it remaps users', async () => {
    engine.info = { SecurityOptions: ['name=userns'], DockerRootDir: '/data' };
    await expect(controller.prepare(NEVER)).rejects.toThrow('/data does not end in UID.GID');
  });

  it('deletes its secrets from memory when it is stopped', async () => {
    await controller.prepare(NEVER);
    await controller.start(NEVER);
    await controller.shutdown(NEVER);
    expect(existsSync(join(dir, 'run', TASK.id))).toBe(false);
  });

  it('is stopped again whenever somebody restarts its container', async () => {
    const name = taskName(TASK);
    await controller.prepare(NEVER);
    await controller.start(NEVER);
    await controller.shutdown(NEVER);
    const watching = controller.keepStopped(NEVER);
    for (let times = 0; times < 2; times++) {
      engine.start(name);
      await vi.waitFor(() => expect(engine.containers.get(name)?.status).toBe('exited'), BUSY_MACHINE_MS);
    }
    engine.remove(name);
    await watching;
  });

  it('creates a missing bind source only if the mount asks for it', async () => {
    const startWith = async (id: string, bindOptions: object): Promise<void> => {
      const mounts = [{ type: Mount_Type.BIND, source: join(dir, 'missing'), target: '/data', bindOptions }];
      const spec = { runtime: { case: 'container' as const, value: { image: 'nginx', mounts } } };
      const made = executor.controller(create(TaskSchema, { id, slot: 1n, spec }), DEPENDENCIES);
      await made.prepare(NEVER);
      await made.start(NEVER);
    };
    await startWith('t1', { createmountpoint: true });
    await expect(startWith('t2', {})).rejects.toThrow('source path not found');
  });

  it.each(['/containers/create', '/start'])('deletes its secrets when the engine refuses %s', async (path) => {
    engine.mishap = ({ url }, response) => {
      if (url?.includes(path) !== true) return false;
      response.statusCode = 500;
      response.end('{"message":"no"}');
      return true;
    };
    await expect(controller.prepare(NEVER).then(() => controller.start(NEVER))).rejects.toThrow('no');
    expect(existsSync(join(dir, 'run', TASK.id))).toBe(false);
  });

  /** Removes the task while the engine creates something for it, which `finish` completes soon afterwards. */
  async function removeDuring(creation: Promise<void>, finish: () => void): Promise<void> {
    const preparing = new AbortController();
    const prepared = controller.prepare(preparing.signal).catch((error: unknown) => error);
    await creation;
    preparing.abort(canceled('the task'));
    await prepared;
    const removed = controller.remove(NEVER);
    setTimeout(finish, 50);
    await removed;
  }

  it('leaves no container behind if it is removed during container creation', async () => {
    const [asked, making] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    engine.mishap = async ({ url }) => {
      if (url?.includes('/containers/create') !== true) return false;
      asked.resolve();
      await making.promise;
      return false;
    };
    await removeDuring(asked.promise, making.resolve);
    await vi.waitFor(() => expect(engine.made).toBe(1), BUSY_MACHINE_MS);
    expect(engine.containers.size).toBe(0);
  });

  it('tries again while the engine still creates the container for an earlier request', async () => {
    engine.mishap = ({ url }, response) => {
      if (url?.includes('/containers/create') !== true) return false;
      engine.mishap = () => false;
      response.writeHead(409).end('{"message":"Conflict. The container name is already in use"}');
      return true;
    };
    await expect(controller.prepare(NEVER)).rejects.toBeInstanceOf(TemporaryError);
    await controller.prepare(NEVER);
    expect(engine.made).toBe(1);
  });

  it('leaves no network behind if it is removed during network creation', async () => {
    const [asked, making] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
    const [present, deleted] = [new Set<string>(), [] as string[]];
    engine.mishap = async ({ method, url = '' }, response) => {
      const name = /\/networks\/([^/]+)$/.exec(url)?.[1];
      if (name === undefined) return false;
      if (name === 'create') {
        asked.resolve();
        await making.promise;
        present.add('front');
      } else if (!present.has(name)) response.statusCode = 404;
      else if (method === 'DELETE' && present.delete(name)) deleted.push(name);
      response.end(JSON.stringify({ Id: name, Labels: { [NETWORK_COPY_LABEL]: name }, Containers: {} }));
      return true;
    };
    await removeDuring(asked.promise, making.resolve);
    expect([[...present], deleted]).toEqual([[], ['front']]);
  });

  it('resumes its log after the engine restarts, without missing or repeated lines', async () => {
    await controller.prepare(NEVER);
    await controller.start(NEVER);
    const asked: (string | null)[] = [];
    engine.mishap = ({ url = '' }, response) => {
      if (!url.includes('/logs')) return false;
      asked.push(new URL(url, 'http://engine').searchParams.get('tail'));
      if (asked.length === 1) response.write(frames('1 a', '2.5 b', '2.5 c'), () => response.destroy());
      else if (asked.length === 2) response.destroy();
      else {
        (engine.containers.get(taskName(TASK)) as Container).status = 'exited';
        response.end(frames('2.5 b', '2.5 c', '2.5 d', '3 e'));
      }
      return true;
    };
    const options = create(LogSubscriptionOptionsSchema, { follow: true });
    let text = '';
    for await (const { data } of controller.logs(options, NEVER)) text += String(Buffer.from(data)).trim();
    expect(text).toBe('abcde');
    expect(asked.slice(0, 3)).toEqual(['all', '1', '1']);
  });

  it('ends its log streams when it is closed before it ever ran', async () => {
    const options = create(LogSubscriptionOptionsSchema, { follow: true });
    const first = controller.logs(options, NEVER).next();
    await controller.close();
    expect(await first).toEqual({ done: true, value: undefined });
    expect(await controller.logs(options, NEVER).next()).toEqual({ done: true, value: undefined });
  });

  it.each(['/volumes/create', '/containers/create', '/start'])(
    'does not block other tasks when the engine never answers %s',
    async (path) => {
      const stuck = new AbortController();
      let asked = 0;
      const all = Promise.withResolvers<void>();
      engine.mishap = ({ url }) => {
        if (url?.includes(path) !== true) return false;
        if (++asked === 40) all.resolve();
        return true;
      };
      const mounts = [
        { type: Mount_Type.VOLUME, source: 'data', target: '/data', volumeOptions: { driverConfig: { name: 'nfs' } } },
      ];
      const running = Array.from({ length: 40 }, async (_, at) => {
        const spec = { runtime: { case: 'container' as const, value: { image: 'nginx', mounts } } };
        const other = executor.controller(
          create(TaskSchema, { id: `other${at}`, slot: BigInt(at), spec }),
          DEPENDENCIES,
        );
        await other.prepare(stuck.signal);
        await other.start(stuck.signal);
      });
      const ended = Promise.allSettled(running);
      await all.promise;
      await controller.containerStatus(NEVER);
      stuck.abort(canceled('the test'));
      await ended;
    },
  );
});

it('a plugin is refused with settings that it does not have', async () => {
  const message = 'setting "MOOD" not found in the plugin configuration';
  engine.mishap = ({ url = '' }, response) => {
    if (!url.includes('/plugins/')) return false;
    const [, action = ''] = /\/(json|pull|set)\b/.exec(url) ?? [];
    response.statusCode = { json: 404, pull: 200, set: 500 }[action] ?? 400;
    response.end(action === 'pull' ? '' : JSON.stringify({ message }));
    return true;
  };
  const runtime = pluginRuntime(create(PluginSpecSchema, { name: 'mine', remote: 'keeper:v1', env: ['MOOD=glad'] }));
  const made = executor.controller(create(TaskSchema, { id: 'task2', spec: { runtime } }), DEPENDENCIES);
  await expect(made.prepare(NEVER)).rejects.toThrow(message);
});

it('lists the containers of tasks so that they can be removed, and leaves out containers from their images', async () => {
  await controller.prepare(NEVER);
  const [[name = '', { labels }] = ['', { labels: {} }]] = engine.containers;
  engine.containers.set('copy', { status: 'running', labels, networks: {} });
  engine.mishap = ({ url = '' }, response) => {
    if (!url.includes('/containers/json')) return false;
    const listed = [...engine.containers].map(([Id, { labels: Labels }]) => ({
      Id,
      Names: [`/${Id}`],
      Image: 'nginx',
      Labels,
    }));
    response.end(JSON.stringify(listed));
    return true;
  };
  const listed = await executor.listTasks('', NEVER);
  expect(listed).toMatchObject([{ id: 'task1', annotations: { name } }]);
  for (const task of listed) await executor.controller(task, DEPENDENCIES).remove(NEVER);
  expect([...engine.containers.keys()]).toEqual(['copy']);
});

it.each([
  [200, '{"message":"no metrics received"}'],
  [200, '{"memory_stats":{}}'],
  [200, ''],
  [404, '{"message":"No such container"}'],
])('measures the other tasks if the answer for one that is ending is %i %s', async (status, body) => {
  engine.lists = {
    'containers/json': ['ending', 'other'].map((Id) => ({ Id, Labels: { 'com.docker.swarm.task.id': Id } })),
    'containers/other/stats': { cpu_stats: { cpu_usage: { total_usage: 2e6 } }, memory_stats: { usage: 5 } },
  };
  engine.mishap = ({ url = '' }, response) => {
    if (!url.includes('/ending/stats')) return false;
    response.writeHead(status).end(body);
    return true;
  };
  expect((await executor.usage(NEVER)).tasks).toEqual(new Map([['other', { cpuMs: 2, memoryBytes: 5 }]]));
});

describe('leaving a swarm', () => {
  it('removes containers and copies of networks, even if some cannot be removed', async () => {
    const removed: string[] = [];
    engine.mishap = ({ method, url = '' }, response) => {
      const path = new URL(url, 'http://engine').pathname.replace(/^\/v[\d.]+/, '');
      if (method === 'DELETE') removed.push(path);
      if (path === '/containers/stuck') response.statusCode = 500;
      if (path === '/containers/json') response.end(JSON.stringify(['stuck', 'one'].map((Id) => ({ Id, Labels: {} }))));
      else if (path === '/networks') response.end(JSON.stringify([{ Id: 'copy' }]));
      else if (method === 'DELETE') response.end('{"message":"device or resource busy"}');
      else return false;
      return true;
    };
    await expect(executor.removeAll('node1', NEVER)).rejects.toThrow('device or resource busy');
    expect(removed).toEqual(['/containers/stuck', '/containers/one', '/networks/copy']);
  });
});
