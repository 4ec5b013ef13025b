import { writeFileSync } from 'node:fs';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { canceled, SILENT_LOGGER } from '../../../src/base/index.js';
import { EngineSet } from '../../../src/classic/engines/index.js';
import type { ClusterEvent, EngineView } from '../../../src/classic/model/index.js';
import { connectEngine, resolveHost } from '../../../src/platform/classic/classic-engine.js';
import { SystemClock } from '../../../src/platform/clock.js';
import { CryptoRandom } from '../../../src/platform/random.js';
import { Dockerd } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import type { NetworkNamespace } from '../../support/lab/network.js';
import { requires } from '../../support/runner/requirements.js';
import { waitFor } from '../../support/lab/wait.js';

const PORT = 2375;
/** Time limit for engine operations that take some seconds, or longer on a busy machine. */
const LONG_WAIT = { timeoutMs: 90_000 };
const SLEEP = { Image: 'busybox', Cmd: ['sleep', '1000'], HostConfig: { Memory: 64 * 1024 ** 2 } };

requires({ root: true, dockerd: true, netns: true })('stock engines under one manager', () => {
  const lab = useLab();
  const stop = new AbortController();
  const events: ClusterEvent[] = [];
  const engines = new EngineSet(
    { refreshMinMs: 1_000, refreshMaxMs: 2_000, failureRetry: 3 },
    {
      clock: new SystemClock(),
      random: new CryptoRandom(),
      log: SILENT_LOGGER,
      connect: (addr) => connectEngine(addr),
      resolve: (host) => resolveHost(host),
      withOvercommit: (amount) => amount,
      outOfService: { load: async () => [], save: async () => undefined },
    },
  );
  let run: Promise<void>;
  let namespaces: readonly [NetworkNamespace, NetworkNamespace];
  let first: Dockerd;
  let second: Dockerd;

  const viewOf = (name: string): EngineView | undefined =>
    engines.all.map(({ view }) => view).find((view) => view.name === name);
  const containersOn = (name: string): readonly string[] =>
    [...(viewOf(name)?.containers.values() ?? [])].map(({ names, summary }) => `${names[0]} ${summary.State}`).sort();
  const create = async (dockerd: Dockerd, name: string): Promise<string> => {
    const { Id } = await dockerd.engine.json<{ readonly Id: string }>('POST', `/containers/create?name=${name}`, {
      body: SLEEP,
    });
    await dockerd.engine.json('POST', `/containers/${Id}/start`);
    return Id;
  };
  /** Flags for a separate engine id. Before 25.0, engines use the id of their machine by default. */
  const ownId = (directory: string): readonly string[] => {
    if (Number.parseInt(viewOf('first')?.version ?? '', 10) >= 25) return [];
    writeFileSync(`${directory}/daemon.json`, JSON.stringify({ 'deprecated-key-path': `${directory}/key.json` }));
    return ['--config-file', `${directory}/daemon.json`];
  };
  /** Without the last flag, an engine warns and waits 15 s at its start. */
  const listening = ({ address }: NetworkNamespace): readonly string[] => [
    '--host',
    `tcp://${address}:${PORT}`,
    '--tls=false',
  ];

  beforeAll(async () => {
    const network = await lab.network();
    namespaces = [await network.namespace(), await network.namespace()];
    const [one, two] = namespaces;
    [first, second] = await Promise.all([
      lab.dockerd('first', { netns: one.name, args: listening(one) }),
      lab.dockerd('second', { netns: two.name, args: listening(two) }),
    ]);
    await create(first, 'early');
    engines.watch((event) => events.push(event));
    run = engines.run(stop.signal);
    engines.setAddresses(namespaces.map(({ address }) => `${address}:${PORT}`));
    await waitFor('both engines', () => engines.active.length === 2, LONG_WAIT);
  });
  afterAll(async () => {
    stop.abort(canceled('the test'));
    await run;
  });

  it('are added with their containers and networks', () => {
    expect(viewOf('first')).toMatchObject({ state: 'healthy', health: 100, ip: namespaces[0].address, error: '' });
    expect(containersOn('first')).toEqual(['/early running']);
    expect(containersOn('second')).toEqual([]);
    const [record] = [...(viewOf('first')?.containers.values() ?? [])];
    expect(record?.details.HostConfig.Memory).toBe(SLEEP.HostConfig.Memory);
    const bridge = viewOf('first')?.networks.find(({ Name }) => Name === 'bridge');
    expect(Object.values(bridge?.Containers ?? {})).toMatchObject([{ Name: 'early' }]);
  });

  it('report events from before they were added', async () => {
    const past: string[] = [];
    for await (const { type, action } of engines.events(0, Date.now(), stop.signal)) past.push(`${type} ${action}`);
    expect(past).toEqual(expect.arrayContaining(['container create', 'container start', 'swarm engine_connect']));
  });

  it('show a change of their containers before its event is passed on', async () => {
    const seen: string[] = [];
    using _ = engines.watch(({ action }) => seen.push(`${action}: ${containersOn('second').join()}`));
    const id = await create(second, 'direct');
    await waitFor('the start', () => seen.some((line) => line === 'start: /direct running'));
    await second.engine.json('DELETE', `/containers/${id}?force=1`);
    await waitFor('the end', () => seen.includes('destroy: '));
    const image = await second.engine.json<{ readonly Id: string }>('POST', '/images/busybox/tag?repo=mine&tag=new');
    expect(image).toBeUndefined();
    await waitFor('the tag', () => viewOf('second')?.images.some(({ RepoTags }) => RepoTags?.includes('mine:new')));
  });

  it('reconnect after they were killed, with their current state', async () => {
    await first.kill();
    await waitFor('the loss', () => viewOf('first')?.state === 'unhealthy', LONG_WAIT);
    expect(viewOf('first')?.error).toContain('ECONNREFUSED');
    expect(viewOf('second')).toMatchObject({ state: 'healthy', error: '' });
    await first.start();
    await waitFor('the return', () => viewOf('first')?.state === 'healthy', LONG_WAIT);
    expect(containersOn('first')).toEqual(['/early exited']);
    const own = events.filter(({ type, engine }) => type === 'swarm' && engine.view.name === 'first');
    expect(own.map(({ action }) => action)).toEqual(['engine_connect', 'engine_disconnect', 'engine_reconnect']);
  });

  it('are dropped if another engine has their address, until discovery lists it again', async () => {
    await second.stop();
    const directory = lab.makeDirectory('e');
    const other = new Dockerd({
      name: 'third',
      directory,
      netns: namespaces[1].name,
      args: [...listening(namespaces[1]), ...ownId(directory)],
    });
    lab.keepKilled(other.program);
    await other.start();
    const text = /shows up with another ID/;
    await waitFor('the refusal', () => text.test(viewOf('second')?.error ?? ''), LONG_WAIT);
    expect(viewOf('second')?.state).toBe('pending');
    // Set the addresses again. Otherwise, the next attempt would be half a minute later.
    const addresses = namespaces.map(({ address }) => `${address}:${PORT}`);
    engines.setAddresses(addresses.slice(0, 1));
    engines.setAddresses(addresses);
    await waitFor('the new engine', () => viewOf('third')?.state === 'healthy', LONG_WAIT);
    expect(engines.active).toHaveLength(2);
  });
});
