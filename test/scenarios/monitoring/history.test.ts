import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { assert, describe, expect, it, onTestFinished, vi } from 'vitest';

import { History, nameOf } from '../../../src/api/index.js';
import { NEVER } from '../../../src/base/index.js';
import { TestWorld } from '../../../src/cli/swarmctl/world.test-helper.js';
import { attemptsOf, putAttempts, STATE_SUBJECT, withAttempt } from '../../../src/features/backups/manager/attempts.js';
import { mayYieldEvents, storeEvents } from '../../../src/features/history/manager/store-events.js';
import { SqliteHistoryFile } from '../../../src/platform/storage/history-file.js';
import { createClient } from '../../../src/rpc/index.js';
import { SimCluster } from '../../../src/sim/cluster.js';
import { CONTROL_SOCKET, PRESENT, type Program, type SimMachine } from '../../../src/sim/machine.js';
import { isCronJob } from '../../../src/specs/job-kinds.js';
import { by } from '../../../src/store/index.js';
import { STOCK } from '../releases/stock-program.js';
import { imageOf, operated } from '../harness/operated-swarm.js';
import { RestoreSwarm } from '../backups/restore-swarm.js';

type Entry = Readonly<Record<'since' | 'until' | 'kind' | 'what' | 'why' | 'author', string> & { count: number }>;

/** Its machine reports its usage and its boot. */
const MEASURED: Program = (options, deps) => {
  const startMs = deps.clock.monotonicMs();
  const usage = async () => {
    const cpuMs = deps.clock.monotonicMs() - startMs;
    const boot = { bootId: deps.history?.bootId ?? '', uptimeSeconds: cpuMs / 1_000 };
    const sizes = { memoryBytes: 1, memoryBytesTotal: 4, diskBytes: 1e9, diskBytesTotal: 1e11 };
    return { machine: { cpuMs, processors: 2, boot, ...sizes }, tasks: new Map() };
  };
  return PRESENT(options, { ...deps, executor: Object.assign(deps.executor, { usage }) });
};

/** Simulated managers with real files. */
async function start(...programs: readonly Program[]) {
  const [directory, files] = [mkdtempSync(`${tmpdir()}/history-`), new Map<string, SqliteHistoryFile>()];
  onTestFinished(async () => {
    for (const file of files.values()) await file.close();
    rmSync(directory, { recursive: true });
  });
  const cluster = new SimCluster({
    seed: 1,
    script: ({ spec }) =>
      ({ crash: { runMs: 300, exitCode: 3 }, ends: { runMs: 300, exitCode: 0 } })[imageOf(spec)] ?? {},
    openHistory: (machine, clock) => {
      const file = new SqliteHistoryFile(`${directory}/${machine}`, clock);
      void files.get(machine)?.close();
      files.set(machine, file);
      return file;
    },
  });
  const managers: SimMachine[] = [];
  for (const program of programs) {
    cluster.program = program;
    managers.push(managers.length === 0 ? cluster.addManager() : cluster.addPeerManager());
    await cluster.wait(managers.at(-1)?.life?.node.ready ?? Promise.resolve());
  }
  const swarm = operated(cluster);
  const dial = (at: SimMachine) => cluster.network.host(at.host).dialSocket(CONTROL_SOCKET);
  const entries = async (at = cluster.manager) =>
    JSON.parse((await swarm.run('cluster history --json', at)).out) as Entry[];
  const addAlert = (name: string, flags = '') => {
    const shell = new TestWorld();
    shell.terminal.input = `https://${name}.test/key`;
    shell.channel = dial(cluster.manager);
    return cluster.wait(shell.run(`alert add ${name} --url-file - ${flags}`));
  };
  const posts = (name: string) => cluster.web.posts.filter(({ url }) => url.includes(name));
  return { ...swarm, managers, directory, files, dial, entries, addAlert, posts };
}

describe('the history', () => {
  it('outlasts a clock that is far ahead after a reboot', async () => {
    const { cluster, service, entries } = await start(PRESENT);
    const { manager } = cluster;
    await service('create --name web --image web');
    await cluster.step(70_000);
    cluster.crash(manager, 'machine');
    manager.jumpClock(40 * 86_400_000);
    cluster.start(manager);
    await cluster.step(70_000);
    manager.jumpClock(-manager.clockJumpMs);
    await cluster.step(5_000);
    expect(await entries()).toContainEqual(
      expect.objectContaining({ what: expect.stringContaining('web was created') }),
    );
  });

  it('is the same on all managers after a change of leader and a power cut of all, which is reported once', async () => {
    const { cluster, managers, run, service, entries, addAlert, posts, dial } = await start(
      MEASURED,
      MEASURED,
      MEASURED,
    );
    const [first, second] = managers;
    assert(first && second);
    await addAlert('ops');
    await service('create --name web --image web --constraint node.labels.zone==east');
    await run('service scale web=2 --detach', second);
    await cluster.step(70_000);
    cluster.crash(first, 'process');
    await cluster.step(10_000);
    await run('node update m3 --label zone=east');
    cluster.start(first);
    await cluster.step(10_000);
    const cutMs = cluster.clock.nowMs();
    for (const one of managers) cluster.crash(one, 'machine');
    await cluster.step(130_000);
    for (const one of managers) cluster.start(one);
    await cluster.step(45_000);
    const all = await entries();
    const about = (text: string) => all.filter(({ what }) => what.includes(text));
    expect(about('web was scaled from 1 to 2')).toMatchObject([{ author: 'socket' }]);
    expect(about('web does not run')).toMatchObject([{ until: expect.any(String) }]);
    expect(about('rebooted')).toHaveLength(3);
    expect(about('no leader')).toMatchObject([{ why: `the machine ${cluster.manager.name} restarted` }]);
    expect(Math.abs(Date.parse(about('no leader')[0]?.since ?? '') - cutMs)).toBeLessThan(7_000);
    expect(posts('ops').filter(({ body }) => /had no leader for 2 min.*restarted/.test(body))).toHaveLength(1);
    for (const one of managers) {
      expect(await entries(one)).toEqual(all);
      const chart = createClient(History, dial(one)).readChart(
        { range: 'hour', nodeId: first.nodeId },
        { signal: NEVER },
      );
      const { points } = await cluster.wait(chart);
      expect(points.map(({ startMs }) => startMs < cutMs)).toEqual([true, false]);
      expect(points[0]?.measures).toMatchObject({ cpus: { peak: 1 }, disk: { peak: 1e9 } });
    }
    expect(cluster.errors).toEqual([]);
  });

  it('is not drowned by cron jobs or a crash loop, and dates a removal when it happens', async () => {
    const { cluster, run, service, entries } = await start(PRESENT);
    const cron = '--replicas 0 --restart-condition none --label com.swarmkit.cron=*\t*\t*\t*\t*';
    await service(`create --name good --image ends ${cron}`);
    await service(`create --name bad --image crash ${cron}`);
    await service('create --name loop --image crash');
    await cluster.step(250_000);
    await run('service rm good');
    const all = await entries();
    expect(all.filter(({ kind }) => kind !== 'change').map(({ what, count }) => [what, Math.min(count, 10)])).toEqual([
      ['a task of loop failed on m1', 10],
      ['loop does not run', 1],
      ['the last run of cron job bad failed', 1],
      ['a run of bad failed on m1', 4],
    ]);
    expect(all.filter(({ what }) => what.includes('good')).map(({ author }) => author)).toEqual(['socket', 'socket']);
    expect(all.at(-1)).toMatchObject({ what: 'good was removed', author: 'socket' });
    expect((await run('cluster history --since 10s')).out).toMatch(/ongoing +loop does not run[^]*good was removed/);
    for (const flags of ['--since 1h --until 2h', '--until soon'])
      expect(await run(`cluster history ${flags}`)).toMatchObject({
        out: '',
        err: expect.stringMatching(/since|until/),
      });
  });

  it('comes back from another manager after damage, and a file that cannot be opened stops no manager', async () => {
    const { cluster, managers, directory, service, entries, findings } = await start(PRESENT, PRESENT, PRESENT);
    const [, damaged, blocked] = managers;
    assert(damaged && blocked);
    await service('create --name web --image web');
    await cluster.step(5_000);
    for (const one of [damaged, blocked]) await cluster.stop(one);
    writeFileSync(`${directory}/${damaged.name}`, 'damage'.repeat(1_000));
    rmSync(`${directory}/${blocked.name}`);
    mkdirSync(`${directory}/${blocked.name}`);
    for (const one of [damaged, blocked]) cluster.start(one);
    await cluster.step(20_000);
    expect(await entries(damaged)).toContainEqual(expect.objectContaining({ what: 'web was created' }));
    expect(await findings(damaged)).toMatchObject([{ code: 'history-damaged' }]);
    expect(await findings(blocked)).toMatchObject([{ code: 'history-unwritten' }]);
  });

  it('takes a disk that stalls for no outage, tells its readers, and afterwards writes all events at once', async () => {
    const { cluster, files, run, service, entries } = await start(PRESENT);
    const file = files.get(cluster.manager.name);
    assert(file);
    await cluster.step(5_000);
    const thawed = Promise.withResolvers<void>();
    const put = file.put.bind(file);
    const puts = vi.spyOn(file, 'put').mockImplementation((records) => thawed.promise.then(() => put(records)));
    await service('create --name first --image web');
    await cluster.step(40_000);
    for (let at = 0; at < 10; at++) await service(`create --name web${at} --image web`);
    expect((await run('cluster history')).err).toContain('its disk does not answer');
    thawed.resolve();
    await cluster.step(5_000);
    const told = (await entries()).map(({ what }) => what);
    expect(told.filter((what) => what.endsWith('was created'))).toHaveLength(11);
    expect(told.filter((what) => what.includes('no leader'))).toEqual([]);
    expect(puts.mock.calls.filter(([records]) => records[0]?.series === 'timeline')).toHaveLength(2);
  });

  it('tells of backups and restores, but not of the jobs that do their work', async () => {
    const swarm = await RestoreSwarm.start();
    const { store, random, clock } = swarm.cluster;
    const [job] = store.view((tx) => tx.find('service', by.all()).filter(isCronJob).map(nameOf));
    using changes = store.watch({ filter: mayYieldEvents });
    await swarm.succeed(`service run ${job}`);
    await swarm.succeed('data restore shop_pg --yes');
    for (const error of ['', 'it failed']) {
      const attempts = store.view((tx) => withAttempt(attemptsOf(tx, STATE_SUBJECT), clock.nowMs(), error));
      await swarm.cluster.wait(store.update((tx) => putAttempts(tx, random, attempts)));
    }
    const told = changes
      .take()
      .flatMap((event) => (event.kind === 'commit' ? [] : store.view((tx) => storeEvents(tx, event, 0))));
    expect(told.map(({ what }) => what)).toEqual([
      `${job} made a backup`,
      'restore of shop_pg succeeded',
      'the swarm was backed up',
    ]);
  });

  it('is recorded by one follower under a stock leader', async () => {
    const { cluster, managers, run, service, entries, addAlert } = await start(STOCK, PRESENT, PRESENT);
    await cluster.step(3_000);
    await service('create --name web --image web');
    await cluster.step(5_000);
    for (const one of managers.slice(1))
      expect((await entries(one)).filter(({ what }) => what === 'web was created')).toHaveLength(1);
    expect((await run('cluster history')).err).toContain('keeps no history');
    expect((await addAlert('pulse', '--heartbeat 1m')).err).toContain('runs stock Docker');
  });
});

describe('a heartbeat', () => {
  it('continues while alerts are muted, writes nothing to the log, and stops without a quorum', async () => {
    const { cluster, managers, run, addAlert, posts, entries } = await start(PRESENT, PRESENT);
    const [leader, follower] = managers;
    assert(leader && follower);
    await addAlert('pulse', '--heartbeat 10s');
    await run('alert mute 1m');
    await cluster.step(2_000);
    const index = () => leader.life?.node.group()?.status().lastIndex;
    const before = index();
    await cluster.step(35_000);
    expect(index()).toBe(before);
    cluster.crash(follower, 'machine');
    await cluster.step(90_000);
    expect(posts('pulse')).toMatchObject(
      Array.from({ length: 4 }, () => ({ method: 'GET', body: '', from: leader.name })),
    );
    expect((await run('cluster history', leader)).err).toContain('manager m2 does not answer');
    cluster.start(follower);
    await cluster.step(20_000);
    expect(posts('pulse').length).toBeGreaterThan(4);
    expect((await entries()).filter(({ kind }) => kind === 'outage')).toHaveLength(1);
  });

  it('refuses wrong periods, and is a finding while its receiver fails', async () => {
    const { cluster, run, addAlert, after } = await start(PRESENT);
    for (const flags of ['9s', '0s', '60', '2d', '1m --min critical', '1m --format slack'])
      expect(await addAlert('pulse', `--heartbeat ${flags}`)).toMatchObject({
        out: '',
        err: expect.stringContaining('heartbeat'),
      });
    await addAlert('pulse');
    cluster.web.answer = () => 404;
    await addAlert('pulse', '--heartbeat 1m');
    expect(await after(6)).toEqual([expect.stringContaining('do not reach pulse.test: HTTP 404')]);
    cluster.web.answer = () => 200;
    expect(await after(15)).toEqual([]);
    expect((await run('alert ls')).out.match(/^pulse.*/gm)).toEqual([expect.stringContaining('heartbeat 60s')]);
  });
});
