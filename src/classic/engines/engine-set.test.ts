import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { canceled, SILENT_LOGGER, type Logger } from '../../base/index.js';
import { SimClock } from '../../sim/clock.js';
import { SeededRandom } from '../../sim/random.js';
import { SWARM_ID_LABEL, type ClusterEvent, type Engine } from '../model/index.js';
import { EngineSet } from './engine-set.js';
import { FakeEngine, type FakeEngineOptions } from './fake-engine.test-helper.js';

const NEVER = new AbortController().signal;
const OPTIONS = { refreshMinMs: 30_000, refreshMaxMs: 60_000, failureRetry: 3 };

let clock: SimClock;
let fakes: Map<string, FakeEngine>;
let saved: readonly string[];
let stops: (() => Promise<void>)[];
let logged: string[];

beforeEach(() => {
  clock = new SimClock();
  fakes = new Map();
  saved = [];
  stops = [];
  logged = [];
});
afterEach(async () => {
  for (const stop of stops) await stop();
});

function fake(addr: string, options: Omit<FakeEngineOptions, 'clock'> = {}): FakeEngine {
  const engine = new FakeEngine({ clock, name: addr.split(':')[0] ?? '', ...options });
  fakes.set(addr, engine);
  return engine;
}

function begin(options: Partial<typeof OPTIONS> = {}): {
  readonly engines: EngineSet;
  readonly events: ClusterEvent[];
} {
  const controller = new AbortController();
  const log: Logger = {
    ...SILENT_LOGGER,
    info: (_, text) => void logged.push(text),
    warn: (_, text) => void logged.push(text),
    child: () => log,
  };
  const engines = new EngineSet(
    { ...OPTIONS, ...options },
    {
      clock,
      random: new SeededRandom(1),
      log,
      // Each call goes to the engine that is at the address at that time.
      connect: (addr) => ({
        text: addr,
        newestVersion: (signal) => fakeAt(addr).connect(addr).newestVersion(signal),
        json: (call, signal) => fakeAt(addr).connect(addr).json(call, signal),
        open: (call, signal) => fakeAt(addr).connect(addr).open(call, signal),
        close: () => undefined,
      }),
      resolve: async (host) => (host === 'nowhere' ? Promise.reject(new Error('no such host')) : `ip of ${host}`),
      withOvercommit: (amount) => amount * 2,
      outOfService: {
        load: async () => saved,
        save: async (addrs) => {
          saved = addrs;
        },
      },
    },
  );
  const events: ClusterEvent[] = [];
  engines.watch((event) => events.push(event));
  const run = engines.run(controller.signal);
  stops.push(async () => {
    controller.abort(canceled('the test'));
    await clock.settle();
    await run;
  });
  return { engines, events };
}

function fakeAt(addr: string): FakeEngine {
  const found = fakes.get(addr);
  if (found === undefined) throw new Error(`no engine at ${addr}`);
  return found;
}

function viewOf(engines: EngineSet, at = 0): Engine['view'] {
  const engine = engines.all[at];
  if (engine === undefined) throw new Error('no such engine');
  return engine.view;
}

function namesOn(engines: EngineSet, at = 0): readonly string[] {
  return [...viewOf(engines, at).containers.values()]
    .map(({ names, summary }) => `${names.join()} ${summary.State}`)
    .sort();
}

const actions = (events: readonly ClusterEvent[]): readonly string[] => events.map(({ action }) => action);

describe('an engine that discovery names', () => {
  it('is added with its containers, images, networks and volumes', async () => {
    const one = fake('n1:2375', { labels: ['disk=ssd', 'node=x', 'ostype=other'] });
    const id = one.containers.run('web', { Image: 'busybox', HostConfig: { Memory: 64 } });
    one.containers.run('client', { Image: 'busybox', HostConfig: { Links: ['web:db'] } });
    one.volumes.add('data');
    const { engines, events } = begin();
    engines.setAddresses(['n1:2375']);
    expect(viewOf(engines)).toMatchObject({ state: 'pending', id: '', name: '', health: 0 });
    expect(engines.active).toEqual([]);
    await clock.settle();
    const view = viewOf(engines);
    expect(view).toMatchObject({
      addr: 'n1:2375',
      id: 'ID:OF:n1|n1:2375',
      name: 'n1',
      ip: 'ip of n1',
      version: '20.10.24',
      state: 'healthy',
      health: 100,
      isInService: true,
      cpus: 4,
      realCpus: 2,
      error: '',
    });
    expect(Object.fromEntries(view.labels)).toEqual({
      storagedriver: 'overlay2',
      kernelversion: '5.10.0',
      operatingsystem: 'Debian GNU/Linux 12 (bookworm)',
      ostype: 'linux',
      disk: 'ssd',
    });
    expect(view.containers.get(id)).toMatchObject({
      names: ['/web', '/client/db'],
      swarmId: '',
      summary: { State: 'running' },
      details: { HostConfig: { Memory: 64 }, State: { Running: true } },
    });
    expect([view.images.length, view.volumes.length, view.networks.length]).toEqual([1, 1, 3]);
    expect(view.networks.find(({ Name }) => Name === 'bridge')?.Containers).toMatchObject({ [id]: { Name: 'web' } });
    expect(actions(events)).toEqual(['engine_connect']);
    expect(engines.active).toHaveLength(1);
    expect(logged).toEqual([
      expect.stringContaining('has a label (node=x) that cannot be used'),
      expect.stringContaining('has a label (ostype=other) whose key is taken: linux counts'),
      'Registered Engine n1 at n1:2375',
    ]);
  });

  it('is removed with its address, before new ones are added', async () => {
    fake('n1:2375');
    fake('n2:2375');
    const { engines, events } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const [left] = engines.all;
    engines.setAddresses(['n2:2375']);
    await clock.settle();
    expect(left?.view.state).toBe('disconnected');
    expect(engines.all.map(({ view }) => view.name)).toEqual(['n2']);
    expect(events.map(({ engine, action }) => `${engine.view.name} ${action}`)).toEqual([
      'n1 engine_connect',
      'n1 engine_disconnect',
      'n2 engine_connect',
    ]);
    expect(fakeAt('n1:2375').events.streams).toBe(0);
  });

  it('is refused when it is a manager, also one with engines of its own', async () => {
    const text = (addr: string): string =>
      `cannot get resources for this engine, make sure ${addr} is a Docker Engine, not a Swarm manager`;
    fake('empty:1', { cpus: 0 });
    fake('full:1', { version: 'swarm/1.2.9' });
    const { engines } = begin();
    engines.setAddresses(['empty:1', 'full:1']);
    await clock.settle();
    expect(engines.all.map(({ view }) => [view.state, view.error])).toEqual([
      ['pending', text('empty:1')],
      ['pending', text('full:1')],
    ]);
  });

  it('is refused before Docker 1.12, and added after an upgrade', async () => {
    fake('n1:2375', { version: '1.9.1', apiVersion: '1.21' });
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    expect(viewOf(engines)).toMatchObject({
      state: 'pending',
      error: expect.stringContaining('unsupported version of Docker Engine (1.9.1)') as string,
    });
    fake('n1:2375', { version: '1.12.6', apiVersion: '1.24' });
    await clock.advance(60_000);
    expect(viewOf(engines)).toMatchObject({ state: 'healthy', version: '1.12.6', error: '' });
  });

  it('does not affect the others when it hangs, answers garbage, or has no address', async () => {
    fake('hangs:1').isHanging = true;
    fake('html:1').routes.set('GET /info', () => '<html>');
    fake('list:1').routes.set('GET /containers/json', () => ({ message: 'no\nlist' }));
    fake('works:1');
    const { engines } = begin();
    engines.setAddresses(['hangs:1', 'html:1', 'list:1', 'nowhere:1', 'works:1']);
    await clock.settle();
    expect(engines.active.map(({ view }) => view.name)).toEqual(['works']);
    await clock.advance(30_000);
    expect(engines.all.map(({ view }) => view.error)).toEqual([
      'no answer within 30000 ms',
      'cannot get resources for this engine, make sure html:1 is a Docker Engine, not a Swarm manager',
      'the engine answers /containers/json with something that is not a list',
      'no such host',
      '',
    ]);
  });

  it('is tried again after growing pauses', async () => {
    const one = fake('n1:2375');
    one.stop();
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    expect(viewOf(engines).error).toContain('ECONNREFUSED');
    await clock.advance(31_999);
    one.start();
    expect(viewOf(engines).state).toBe('pending');
    await clock.advance(1);
    expect(viewOf(engines)).toMatchObject({ state: 'healthy', error: '' });
  });

  it('is added only once under two addresses, but another engine with a copied id is added too', async () => {
    const one = fake('n1:2375');
    fakes.set('localhost:2375', one);
    fake('copy:2375').info['ID'] = 'ID:OF:n1';
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    engines.setAddresses(['n1:2375', 'localhost:2375', 'copy:2375']);
    await clock.settle();
    expect(engines.active.map(({ view }) => view.id)).toEqual(['ID:OF:n1|copy:2375', 'ID:OF:n1|n1:2375']);
    expect(viewOf(engines, 1).error).toBe(
      'ID duplicated. ID:OF:n1 shared by this node localhost:2375 and another node n1:2375',
    );
  });
});

describe('changes on an engine', () => {
  it('are visible at once, and reported after that', async () => {
    const one = fake('n1:2375');
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const told: string[] = [];
    engines.watch(({ action }) => told.push(`${action}: ${namesOn(engines).join()}`));
    const id = one.containers.run('web', { Image: 'busybox', Healthcheck: {} });
    await clock.settle();
    one.containers.setHealth(id, 'unhealthy');
    await clock.settle();
    expect(viewOf(engines).containers.get(id)?.details.State.Health).toEqual({ Status: 'unhealthy' });
    one.containers.exit(id, 137, true);
    await clock.settle();
    expect(viewOf(engines).containers.get(id)?.details.State).toMatchObject({ ExitCode: 137, OOMKilled: true });
    one.containers.rename(id, 'old');
    await clock.settle();
    one.containers.remove(id);
    await clock.settle();
    expect(told).toEqual([
      'create: /web running',
      'start: /web running',
      'health_status: unhealthy: /web running',
      'oom: /web exited',
      'die: /web exited',
      'rename: /old exited',
      'destroy: ',
    ]);
  });

  it('are visible for images, networks and volumes, too', async () => {
    const one = fake('n1:2375');
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const id = one.containers.run('web', { Image: 'busybox' });
    one.images.commit({ Image: 'busybox' }, 'mine');
    one.volumes.add('data');
    const network = one.networks.add('backend');
    await one.connect('').json({ method: 'POST', path: '/networks/backend/connect', body: { Container: id } }, NEVER);
    await clock.settle();
    const view = viewOf(engines);
    expect(view.images.flatMap(({ RepoTags }) => RepoTags)).toContain('mine:latest');
    expect(view.volumes.map(({ Name }) => Name)).toEqual(['data']);
    expect(view.networks.find(({ Id }) => Id === network)?.Containers).toMatchObject({ [id]: { Name: 'web' } });
  });

  it('are visible after a requested refresh, whatever the events say', async () => {
    const one = fake('n1:2375');
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const [engine] = engines.all;
    const id = one.containers.create('web', { Image: 'busybox' });
    expect(await engine?.refreshContainer(id)).toMatchObject({ id, names: ['/web'] });
    one.containers.remove(id);
    expect(await engine?.refreshContainer(id)).toBeUndefined();
    expect(namesOn(engines)).toEqual([]);
    one.volumes.add('data');
    await engine?.refresh('volumes');
    expect(viewOf(engines).volumes).toHaveLength(1);
  });

  it('cause an inspection of new and changed containers only', async () => {
    const one = fake('n1:2375');
    for (let i = 0; i < 100; i++) one.containers.run(`c${i}`, { Image: 'busybox' });
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    expect(viewOf(engines).containers.size).toBe(100);
    one.calls.length = 0;
    await clock.advance(60_000);
    one.containers.exit('c7');
    await clock.advance(120_000);
    expect(one.calls.filter((call) => /containers\/\w+\/json/.test(call))).toHaveLength(1);
    const [record] = [...viewOf(engines).containers.values()].filter(({ names }) => names[0] === '/c8');
    expect(record?.summary.Status).not.toBe('Up 0 seconds');
  });

  it('have times by the clock of the manager', async () => {
    const one = fake('n1:2375');
    one.aheadMs = 3_600_000;
    const id = one.containers.run('web', { Image: 'busybox' });
    const { engines, events } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const record = viewOf(engines).containers.get(id);
    expect(record?.summary.Created).toBe(clock.nowMs() / 1000);
    expect(record?.details.Created).toBe(new Date(clock.nowMs()).toISOString());
    expect(record?.details.State).toMatchObject({
      StartedAt: new Date(clock.nowMs()).toISOString(),
      FinishedAt: '0001-01-01T00:00:00Z',
    });
    await clock.advance(1);
    one.containers.exit(id);
    await clock.settle();
    expect(events.at(-1)).toMatchObject({ action: 'die', timeMs: clock.nowMs() });
  });
});

describe('the swarm id of a container', () => {
  it('is not taken from a committed image', async () => {
    const one = fake('n1:2375');
    const labels = { [SWARM_ID_LABEL]: 'a'.repeat(64) };
    const original = one.containers.run('web', { Image: 'busybox', Labels: labels });
    one.images.commit(one.containers.get(original).config, 'copy');
    const copy = one.containers.run('other', { Image: 'copy' });
    const moved = one.containers.run('new', { Image: 'copy', Labels: { [SWARM_ID_LABEL]: 'b'.repeat(64) } });
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const { containers } = viewOf(engines);
    expect([original, copy, moved].map((id) => containers.get(id)?.swarmId)).toEqual([
      'a'.repeat(64),
      '',
      'b'.repeat(64),
    ]);
  });

  it('is ignored when the image is gone and cannot be compared', async () => {
    const one = fake('n1:2375');
    const id = one.containers.run('web', { Image: 'busybox', Labels: { [SWARM_ID_LABEL]: 'a'.repeat(64) } });
    one.images.all.clear();
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    expect(viewOf(engines).containers.get(id)?.swarmId).toBe('');
  });
});

describe('an engine in use', () => {
  it('becomes unhealthy after several failures, and returns with the changes it missed', async () => {
    const one = fake('n1:2375');
    const id = one.containers.run('web', { Image: 'busybox' });
    const { engines, events } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    one.stop();
    const [engine] = engines.all;
    const ping = { method: 'GET', path: '/_ping' } as const;
    await expect(engine?.api.json(ping, NEVER)).rejects.toThrow('ECONNREFUSED');
    expect(viewOf(engines)).toMatchObject({ state: 'healthy', health: 66 });
    expect(viewOf(engines).error).toContain('ECONNREFUSED');
    await clock.advance(121_000);
    expect(viewOf(engines)).toMatchObject({ state: 'unhealthy', health: 0 });
    expect(engines.active).toHaveLength(1);
    expect(viewOf(engines).containers.get(id)?.summary.State).toBe('running');
    one.start();
    await clock.advance(10_000);
    expect(viewOf(engines)).toMatchObject({ state: 'healthy', health: 100, error: '' });
    expect(namesOn(engines)).toEqual(['/web exited']);
    expect(actions(events)).toEqual(['engine_connect', 'engine_disconnect', 'engine_reconnect']);
  });

  it('loses health only by connection failures, not by refusals or cancelled calls', async () => {
    fake('n1:2375');
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const [engine] = engines.all;
    await expect(engine?.api.json({ method: 'GET', path: '/containers/x/json' }, NEVER)).rejects.toThrow('No such');
    await expect(engine?.api.json({ method: 'GET', path: '/info' }, AbortSignal.abort())).rejects.toThrow();
    expect(viewOf(engines).health).toBe(100);
  });

  it('loses no event when only the connection breaks, and needs no new inspections', async () => {
    const one = fake('n1:2375');
    one.containers.run('web', { Image: 'busybox' });
    const still = one.containers.run('still', { Image: 'busybox' });
    const { engines, events } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.advance(1);
    one.volumes.add('first');
    await clock.settle();
    one.events.breakStreams();
    one.containers.exit('web', 3);
    one.calls.length = 0;
    await clock.advance(1_000);
    expect(actions(events)).toEqual(['engine_connect', 'create', 'die']);
    expect(namesOn(engines)).toEqual(['/still running', '/web exited']);
    expect(one.calls).not.toContain(`GET /containers/${still}/json`);
  });

  it('becomes unhealthy when it hangs, and healthy when it answers again', async () => {
    const one = fake('n1:2375');
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    one.isHanging = true;
    await clock.runUntil(() => viewOf(engines).state === 'unhealthy', 300_000);
    expect(viewOf(engines).error).toBe('no answer within 30000 ms');
    one.isHanging = false;
    await clock.runUntil(() => viewOf(engines).state === 'healthy', 60_000);
  });

  it('is dropped when another one replaces it, which is then added', async () => {
    fake('n1:2375').containers.run('web', { Image: 'busybox' });
    const { engines, events } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    fakeAt('n1:2375').stop();
    fake('n1:2375', { name: 'new' });
    await clock.advance(1_000);
    expect(viewOf(engines)).toMatchObject({ state: 'pending', name: 'n1', health: 0 });
    expect(viewOf(engines).error).toContain(
      'Engine (ID: ID:OF:n1|n1:2375, Addr: n1:2375) shows up with another ID:ID:OF:new|n1:2375.',
    );
    // The containers stay visible, so that they can be started elsewhere.
    expect(namesOn(engines)).toEqual(['/web running']);
    await clock.advance(31_000);
    expect(viewOf(engines)).toMatchObject({ state: 'healthy', name: 'new', error: '' });
    expect(namesOn(engines)).toEqual([]);
    expect(actions(events)).toEqual(['engine_connect', 'engine_disconnect', 'engine_connect']);
  });
});

describe('taking an engine out of service', () => {
  it('works by name or address, can be undone, and survives a restart', async () => {
    fake('n1:2375');
    fake('n2:2375');
    const first = begin().engines;
    first.setAddresses(['n1:2375', 'n2:2375']);
    await clock.settle();
    await first.setInService('n1', false);
    await first.setInService('n2:2375', false);
    await first.setInService('n2', true);
    await expect(first.setInService('n3', false)).rejects.toThrow('no engine has the name or address n3');
    const second = begin().engines;
    second.setAddresses(['n1:2375', 'n2:2375']);
    await clock.settle();
    for (const engines of [first, second]) {
      expect(engines.all.map(({ view }) => view.isInService)).toEqual([false, true]);
    }
  });
});

describe('events', () => {
  it('from the past can be read, even from before the manager started', async () => {
    const one = fake('n1:2375');
    one.containers.run('web', { Image: 'busybox' });
    await clock.advance(5_000);
    const { engines } = begin();
    engines.setAddresses(['n1:2375']);
    await clock.settle();
    const startMs = clock.nowMs();
    const read = async (sinceMs: number | undefined, untilMs: number): Promise<readonly string[]> => {
      const found: string[] = [];
      for await (const { action } of engines.events(sinceMs, untilMs, NEVER)) found.push(action);
      return found;
    };
    expect(await read(startMs - 5_000, startMs)).toEqual(['create', 'start', 'engine_connect']);
    expect(await read(startMs - 1_000, startMs)).toEqual(['engine_connect']);
    const live = read(undefined, startMs + 2_000);
    await clock.advance(1_000);
    one.containers.exit('web');
    await clock.advance(1_000);
    expect(await live).toEqual(['create', 'start', 'engine_connect', 'die']);
  });
});
