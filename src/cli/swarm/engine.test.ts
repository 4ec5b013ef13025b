import { describe, expect, it } from 'vitest';

import { TestWorld } from '../../classic/api/world.test-helper.js';
import { engineError, unreachable } from '../../platform/docker-client/engine-error.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { commandEngine, type EngineAction, type EngineFlags, type ManagerApi } from './engine.js';
import type { SwarmWorld } from './world.js';

/** A manager with the engines n1 and n2, asked with these flags and this environment. */
function setUp(environment: SwarmWorld['environment'] = {}) {
  const manager = new TestWorld(
    [{ name: 'n1' }, { name: 'n2' }],
    {},
    {
      cluster: {
        drain: async () => ({ moved: ['web'], stayed: [{ name: 'db', reason: 'no node has \n[storage==ssd]' }] }),
      },
    },
  );
  const asked: { address?: string; isTls?: boolean } = {};
  let printed = '';
  const api: ManagerApi = {
    json: async <T>({ method, path }: { readonly method: string; readonly path: string }) => {
      const { status, text } = await manager.ask(method, `/v1.40${path}`);
      if (status >= 400) throw engineError(status, text);
      return (text === '' ? undefined : JSON.parse(text)) as T;
    },
    close: () => undefined,
  };
  const world: SwarmWorld = {
    environment,
    clock: new SimClock(),
    random: new SeededRandom(1),
    disk: new SimDisk(),
    connector: { http: () => never(), dial: () => never() },
    write: (text) => void (printed += text),
    writeError: never,
    signal: new AbortController().signal,
  };
  const run = async (action: EngineAction, engine = '', flags: EngineFlags = {}, answering = api): Promise<string> => {
    printed = '';
    await commandEngine(action, engine, flags, world, (address, tls) => {
      Object.assign(asked, { address, isTls: tls !== undefined });
      return answering;
    });
    return printed;
  };
  return { asked, manager, run };
}

function never(): never {
  throw new Error('not to be called');
}

describe('swarm engine', () => {
  it('lists engines, pauses and activates them', async () => {
    const { run } = setUp();
    expect(await run('pause', 'n2')).toBe('n2\n');
    expect(await run('ls')).toBe(
      [
        'NAME  ADDRESS        STATE    AVAILABILITY  CONTAINERS  ERROR',
        'n1    10.0.0.1:2375  healthy  active        0',
        'n2    10.0.0.2:2375  healthy  paused        0',
        '',
      ].join('\n'),
    );
    await run('activate', '10.0.0.2:2375');
    expect(await run('ls')).not.toContain('paused');
  });

  it('reports what a drain has moved, and why the rest stays', async () => {
    const { run } = setUp();
    expect(await run('drain', 'n1')).toBe(
      'web: moved\ndb: still on n1: no node has [storage==ssd]\nn1: paused, 1 moved, 1 stayed\n',
    );
  });

  it.each([
    [{}, {}, 'tcp://127.0.0.1:2375'],
    [{}, { DOCKER_HOST: 'tcp://m:1' }, 'tcp://m:1'],
    [{ host: ':4000' }, { DOCKER_HOST: 'tcp://m:1' }, 'tcp://127.0.0.1:4000'],
    [{ host: '[::1]:4000' }, {}, 'tcp://[::1]:4000'],
    [{ host: 'unix:///run/swarm.sock' }, {}, 'unix:///run/swarm.sock'],
  ])('with %j and %j connects to the manager at %s', async (flags, environment, address) => {
    const { asked, run } = setUp(environment);
    await run('ls', '', flags);
    expect(asked).toEqual({ address, isTls: false });
  });

  it('reports why a command fails', async () => {
    const { run } = setUp({ DOCKER_CERT_PATH: '/certs' });
    await expect(run('pause', 'n3')).rejects.toThrow('No such engine: n3');
    await expect(run('ls', '', { tlsverify: true })).rejects.toThrow("Couldn't load X509 key pair (/certs/cert.pem,");
    await expect(run('ls', '', { host: 'http://m:1' })).rejects.toThrow('unsupported protocol: "http"');
    const failing = (error: Error): ManagerApi => ({
      json: async () => {
        throw error;
      },
      close: () => undefined,
    });
    const away = failing(unreachable('tcp://m:1', new Error('connect ECONNREFUSED')));
    await expect(run('ls', '', { host: 'm:1' }, away)).rejects.toThrow(
      'cannot reach a manager at tcp://m:1: connect ECONNREFUSED. Name another one with --host',
    );
    const engine = failing(engineError(404, '{"message":"page not found"}'));
    await expect(run('ls', '', {}, engine)).rejects.toThrow('is not a classic Swarm manager');
  });
});
