import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { SILENT_LOGGER } from '../../../src/base/index.js';
import { openDiscovery, parseDiscoveryUrl, type OpenDiscovery } from '../../../src/classic/discovery/index.js';
import { StoreElection } from '../../../src/classic/election/index.js';
import { NodeConnector } from '../../../src/platform/classic/index.js';
import { CryptoRandom, NodeDisk, SystemClock } from '../../../src/platform/index.js';
import { makeCertificate } from '../../support/lab/certificate.js';
import { freePort } from '../../support/lab/free-port.js';
import { consulStandIn, etcdServer, zookeeperServer, type KeyStoreServer } from '../../support/classic/key-stores.js';
import { cleanEnvironment, Program } from '../../support/lab/program.js';
import { requires, type Requirements } from '../../support/runner/requirements.js';
import { runDirectory } from '../../support/runner/scratch.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARM = fileURLToPath(new URL('../../../bin/swarm', import.meta.url));
const directory = join(runDirectory(), 'classic-discovery');
mkdirSync(directory, { recursive: true });

const DEPS = {
  clock: new SystemClock(),
  random: new CryptoRandom(),
  disk: new NodeDisk(),
  connector: new NodeConnector(),
  log: SILENT_LOGGER,
};

/** Runs a `swarm` command and returns its output. If it fails, the error contains the output. */
async function swarm(...args: readonly string[]): Promise<string> {
  const outcome = promisify(execFile)(SWARM, args, { env: cleanEnvironment(), timeout: 60_000 });
  return outcome.then(
    ({ stdout }) => stdout,
    (error: { readonly stderr: string; readonly stdout: string }) =>
      Promise.reject(new Error(error.stderr + error.stdout)),
  );
}

function engineAt(address: string, url: string, flags: readonly string[] = []): Program {
  const args = ['join', '--advertise', address, '--heartbeat', '1s', '--ttl', '4s', ...flags, url];
  const program = new Program({ name: `engine ${address}`, command: SWARM, args });
  program.start();
  return program;
}

const TLS = await makeCertificate(directory, 'store');
const TLS_SETTINGS = { 'kv.cacertfile': TLS.cert, 'kv.certfile': TLS.cert, 'kv.keyfile': TLS.key };

type Settings = Readonly<Record<string, string>>;

const STORES: readonly (readonly [string, string, Requirements, () => Promise<KeyStoreServer>, Settings])[] = [
  [
    'etcd with TLS and its v3 API',
    'etcd',
    { etcd: true },
    () => etcdServer(directory, 'v3', { tls: TLS }),
    TLS_SETTINGS,
  ],
  ['etcd and its v2 API', 'etcd', { etcd: true }, () => etcdServer(directory, 'v2'), {}],
  ['ZooKeeper', 'zk', { zookeeper: true }, () => zookeeperServer(directory), {}],
  ['a stand-in for Consul with TLS', 'consul', {}, () => consulStandIn(TLS), TLS_SETTINGS],
];

for (const [name, scheme, requirements, create, settings] of STORES) {
  const flags = Object.entries(settings).flatMap(([key, value]) => ['--discovery-opt', `${key}=${value}`]);
  requires(requirements)(`discovery through ${name}`, () => {
    let store: KeyStoreServer;
    let url: string;

    beforeAll(async () => {
      store = await create();
      await store.start();
      url = `${scheme}://${store.address}/clusters/one`;
      const seen = await follow(url, settings);
      await waitFor('the store to answer', () => seen.addresses()?.length === 0, { timeoutMs: 60_000 });
      await seen.stop();
    });
    afterAll(() => store?.stop());

    it('lists engines that have joined, until they stop', async () => {
      const engines = ['10.0.0.1:2375', '[fd00::2]:2375'].map((address) => engineAt(address, url, flags));
      const seen = await follow(url, settings);
      try {
        await waitFor('both engines', () => seen.addresses()?.length === 2, { timeoutMs: 60_000 });
        expect(await swarm('list', ...flags, url)).toBe('10.0.0.1:2375\n[fd00::2]:2375\n');
        await engines[0]?.kill();
        await waitFor('the first to go', () => seen.addresses()?.join() === '[fd00::2]:2375', { timeoutMs: 60_000 });
      } finally {
        for (const engine of engines) await engine.kill();
        await seen.stop();
      }
    });

    it('elects another leader if the first one stops, and after an outage of the store', async () => {
      const managers = await Promise.all(['m1:1', 'm2:1', 'm3:1'].map((address) => candidate(address, url, settings)));
      const agreed = (among: readonly Manager[]) => async () => {
        const [leader, ...others] = new Set(among.map(({ leader: seen }) => seen()));
        return others.length === 0 ? leader : undefined;
      };
      try {
        const first = await waitFor('a leader', agreed(managers));
        await managers.find(({ address }) => address === first)?.stop();
        const rest = managers.filter(({ address }) => address !== first);
        const isNext = async () => {
          const leader = await agreed(rest)();
          return leader === first ? undefined : leader;
        };
        await waitFor('another leader', isNext, { timeoutMs: 60_000 });
        await store.stop();
        await waitFor('nobody to lead', () => rest.every(({ leader }) => leader() === undefined), {
          timeoutMs: 60_000,
        });
        await store.start();
        expect(await waitFor('a leader again', isNext, { timeoutMs: 60_000 })).toMatch(/^m[123]:1$/);
      } finally {
        await Promise.all(managers.map((manager) => manager.stop()));
      }
    });
  });
}

interface Manager {
  readonly address: string;
  /** The leader, as seen by this manager. */
  readonly leader: () => string | undefined;
  readonly stop: () => Promise<void>;
}

/** Follows the list of engines like a manager, but within this process. */
async function follow(
  url: string,
  settings: Settings = {},
): Promise<{
  readonly addresses: () => readonly string[] | undefined;
  readonly stop: () => Promise<void>;
}> {
  const open = await openHere(url, settings);
  const stop = new AbortController();
  let addresses: readonly string[] | undefined;
  const running = (async () => {
    for await (const seen of open.discovery.watch(stop.signal)) addresses = seen instanceof Error ? undefined : seen;
  })();
  return {
    addresses: () => addresses,
    stop: async () => {
      stop.abort(new Error('enough seen'));
      await running;
      await open.close();
    },
  };
}

function openHere(url: string, settings: Settings): Promise<OpenDiscovery> {
  const options = { heartbeatMs: 1_000, ttlMs: 4_000, sessionMs: 4_000, settings: new Map(Object.entries(settings)) };
  return openDiscovery(parseDiscoveryUrl(url), options, DEPS);
}

/** A manager that only takes part in elections. */
async function candidate(address: string, url: string, settings: Settings): Promise<Manager> {
  const { clock } = DEPS;
  const open = await openHere(url, settings);
  const lock = open.leaderLock?.(address, 4_000);
  if (lock === undefined) throw new Error(`${url} has no lock`);
  const stop = new AbortController();
  let leader: string | undefined;
  const running = (async () => {
    for await (const seen of new StoreElection(address, { lock, clock, log: SILENT_LOGGER }).run(stop.signal))
      leader = seen;
  })();
  return {
    address,
    leader: () => leader,
    stop: async () => {
      stop.abort(new Error('the manager stops'));
      await running;
      await open.close();
    },
  };
}

describe('discovery through a token server', () => {
  it('works with a new token, even after a restart of the server', async () => {
    const port = await freePort();
    const args = ['hub', '--host', `tcp://127.0.0.1:${port}`, '--state', join(directory, 'hub.json')];
    const hub = new Program({ name: 'hub', command: SWARM, args });
    hub.start();
    await hub.waitForOutput(/Listening for HTTP/);
    const token = await swarm('create', '--hub', `127.0.0.1:${port}/v1`);
    expect(token).toMatch(/^[0-9a-f]{32}\n$/);
    const url = `token://127.0.0.1:${port}/v1/${token.trim()}`;
    expect(await swarm('list', url)).toBe('');
    const engine = engineAt('10.0.0.1:2375', url);
    const seen = await follow(url);
    const isThere = (): boolean => seen.addresses()?.join() === '10.0.0.1:2375';
    try {
      await waitFor('the engine', isThere);
      await hub.stop();
      await expect(swarm('list', url)).rejects.toThrow('no server answers');
      await waitFor('the loss of the hub', () => !isThere());
      hub.start();
      await waitFor('the engine again', isThere);
      await expect(swarm('list', `${url}0`)).rejects.toThrow('it does not know this token');
    } finally {
      await seen.stop();
      await engine.kill();
      await hub.stop();
    }
  });

  it('works over TLS for clients that trust its certificate', async () => {
    const { cert, key } = await makeCertificate(directory, 'hub');
    const port = await freePort();
    const args = [
      'hub',
      '--host',
      `:${port}`,
      '--state',
      join(directory, 'tls.json'),
      '--tlscert',
      cert,
      '--tlskey',
      key,
    ];
    const hub = new Program({ name: 'hub with TLS', command: SWARM, args });
    hub.start();
    try {
      await hub.waitForOutput(/Listening for HTTP/);
      const trust = ['--discovery-opt', `token.cacertfile=${cert}`];
      const token = (await swarm('create', '--hub', `localhost:${port}/v1`, ...trust)).trim();
      expect(await swarm('list', ...trust, `token://localhost:${port}/v1/${token}`)).toBe('');
      await expect(swarm('list', `token://localhost:${port}/v1/${token}`)).rejects.toThrow('self-signed certificate');
    } finally {
      await hub.stop();
    }
  });
});
