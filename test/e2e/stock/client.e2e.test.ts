import { symlinkSync } from 'node:fs';

import { afterEach, beforeAll, expect, it, vi } from 'vitest';

import { connect } from '../../../src/client/index.js';
import { Watcher } from '../../scenarios/client/swarm.js';
import { failure, tour } from '../../scenarios/client/tour.js';
import { useLab } from '../../support/lab/lab.js';
import { init, join, restart, STOCK_ELECTION, TestSwarm, type Member } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';
import { installedClis, requires } from '../../support/runner/requirements.js';

const CONTAINER = { image: 'busybox', command: ['sh', '-c', 'echo hello; exec sleep 1000'], stopSignal: 'KILL' };

requires({ cli: true })('the client at our manager', () => {
  const lab = useLab();

  afterEach(() => vi.unstubAllEnvs());

  it("makes each of SwarmKit's calls through a docker context", async () => {
    const manager = lab.swarmd('ours');
    await manager.start();
    const cliPath = installedClis()[0]?.path ?? '';
    await lab.cli(cliPath, manager).ok(['swarm', 'init', ...(await lab.initFlags())]);
    const tools = lab.makeDirectory();
    symlinkSync(cliPath, `${tools}/docker`);
    vi.stubEnv('PATH', `${tools}:${process.env['PATH']}`);
    vi.stubEnv('DOCKER_CONFIG', tools);
    vi.stubEnv('DOCKER_HOST', `unix://${manager.socketPath}`);
    using swarm = await connect({ context: 'default' });
    await tour(swarm, CONTAINER);
  });
});

requires({ root: true, dockerd: true, netns: true, cli: true })('the client at the control socket of dockerd', () => {
  const members = new TestSwarm(useLab(), { withStock: true });
  let leader: Member;
  let follower: Member;

  beforeAll(async () => {
    [leader, follower] = await Promise.all([members.stock('stock-1'), members.stock('stock-2')]);
    await init(leader);
    await join(follower, leader, 'manager');
  });

  it("makes each of SwarmKit's calls at a follower, and says which are ours alone", async () => {
    using swarm = await connect({ socket: follower.controlSocket });
    await tour(swarm, CONTAINER);
    await expect(swarm.usage()).rejects.toEqual(failure('refused', 'collects none: upgrade it'));
    await expect(swarm.findings()).rejects.toEqual(failure('refused', 'keeps no findings'));
  });

  it('goes on watching at both after the leader has restarted', async () => {
    using atLeader = await connect({ socket: leader.controlSocket });
    using atFollower = await connect({ socket: follower.controlSocket });
    const watchers = [atLeader, atFollower].map(({ configs }) => new Watcher(configs.watch()));
    const allHave = (count: number) =>
      waitFor(`${count} configs`, () => watchers.every(({ objects }) => objects?.length === count), STOCK_ELECTION);
    await allHave(0);
    await atFollower.configs.create({ name: 'before', data: '1' });
    await allHave(1);
    await restart(leader);
    await waitFor('a leader', () => atFollower.nodes.list(), STOCK_ELECTION);
    await atFollower.configs.create({ name: 'after', data: '2' });
    await allHave(2);
    for (const watcher of watchers) {
      expect(watcher.changes(({ spec }) => spec.name)).toEqual(['create before', 'create after']);
      expect(watcher.events.some(({ hasGap }) => hasGap)).toBe(false);
    }
  });
});
