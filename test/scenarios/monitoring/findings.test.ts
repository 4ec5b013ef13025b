import { describe, expect, it } from 'vitest';

import { NEVER } from '../../../src/base/index.js';
import { swarm } from '../harness/operated-swarm.js';

const NOWHERE = '--constraint node.labels.a==b';
const NO_NODE = 'no suitable node (scheduling constraints not satisfied on 1 node)';

describe('the findings of a service', () => {
  it.each([
    ['--image missing', 'critical: web does not run: no such image'],
    ['--image stuck', 'critical: web does not run: its tasks are still starting'],
    ['--image ends', 'critical: web does not run: it ended with exit code 0'],
    ['--image crash --restart-condition none', 'critical: web does not run: it ended with exit code 3'],
    ['--image crash --restart-condition none --mode global', 'critical: web does not run: it ended with exit code 3'],
    [
      '--image crash --restart-max-attempts 2',
      'critical: web does not run: it ended with exit code 3; its restart attempts are used up (at most 2)',
    ],
    ['--image seldom', 'warning: tasks of web keep failing: it ended with exit code 5'],
    [
      '--image quits --label com.swarmkit.member-of=db',
      'warning: tasks of web keep failing: it ended with exit code 0',
    ],
    [`--image sound ${NOWHERE}`, `critical: web does not run: ${NO_NODE}`],
    [`--image sound ${NOWHERE} --mode global`, 'warning: web runs on no node: no active node meets its constraints'],
    [`--image ends ${NOWHERE} --mode replicated-job`, `warning: job web cannot be scheduled: ${NO_NODE}`],
    [
      '--image crash --restart-condition none --mode replicated-job',
      'warning: job web failed: it ended with exit code 3',
    ],
    [
      '--image sound --replicas 2 --replicas-max-per-node 1',
      'warning: web runs 1 of 2 tasks: no suitable node (max replicas per node limit exceed)',
    ],
  ])('say what is wrong with %s', async (flags, finding) => {
    const { service, after } = await swarm();
    await service(`create --name web ${flags}`);
    expect(await after(5)).not.toContainEqual(expect.stringContaining('critical'));
    expect(await after(170)).toEqual([finding]);
  });

  it.each([
    '--restart-condition failure',
    '--restart-delay 70s',
    '--mode replicated-job',
    '--mode global-job',
    '--replicas 0',
  ])('leave out work that ends well with %s', async (flags) => {
    const { service, after } = await swarm();
    await service(`create --name web --image ends ${flags}`);
    for (let look = 0; look < 8; look++) expect(await after(20)).toEqual([]);
  });

  it.each(['crash', 'late'])('keep the start of the crashes of %s, and end with its correction', async (image) => {
    const { service, after, findings } = await swarm();
    await service(`create --name web --image ${image}`);
    await after(45);
    const sinceMs = (await findings())[0]?.sinceMs;
    for (let look = 0; look < 20; look++) {
      await after(7);
      expect(await findings()).toMatchObject([{ id: 'service:web', code: 'service-down', sinceMs }]);
    }
    await service('update web --image sound');
    expect(await after(10)).toEqual([]);
  });

  it('say why a replica waits, although its earlier task has reported its end since', async () => {
    const { cluster, run, service, after } = await swarm();
    const worker = cluster.addWorker();
    await cluster.step(5_000);
    await service('create --name web --image sound --replicas 2 --replicas-max-per-node 1');
    await after(5);
    cluster.crash(worker, 'machine');
    await after(60);
    await run(`node pause ${worker.name}`);
    cluster.start(worker);
    expect(await after(170)).toEqual([expect.stringContaining('web runs 1 of 2 tasks: no suitable node')]);
  });

  it('count a task on a silent node as unknown, until that node reports its end', async () => {
    const { cluster, run, service, after } = await swarm();
    const worker = cluster.addWorker();
    await cluster.step(5_000);
    await service('create --name db --image sound --constraint node.role==worker');
    await service('create --name web --image sound --replicas 2 --replicas-max-per-node 1');
    await after(5);
    cluster.crash(worker, 'machine');
    expect(await after(120)).toEqual([
      expect.stringContaining('db may be down: '),
      expect.stringContaining('node w2 is down: '),
      expect.stringContaining('web runs 1 of 2 tasks, and perhaps 1 more: '),
    ]);
    await run(`node pause ${worker.name}`);
    cluster.start(worker);
    expect(await after(30)).toEqual([
      expect.stringContaining('db does not run: '),
      expect.stringContaining('web runs 1 of 2 tasks: '),
    ]);
  });

  it('date an outage from its start, and not from an earlier problem of the service', async () => {
    const { cluster, service, after, findings } = await swarm();
    const worker = cluster.addWorker();
    await cluster.step(5_000);
    await service('create --name web --image sound --constraint node.role==worker');
    await after(5);
    await service('update web --image missing --update-order start-first --update-on-failure rollback');
    expect(await after(100)).toEqual([expect.stringContaining('rolled back')]);
    const crashMs = cluster.clock.nowMs();
    cluster.crash(worker, 'machine');
    await after(60);
    const outage = (await findings()).find(({ code }) => code === 'service-down');
    expect(outage?.sinceMs).toBeGreaterThanOrEqual(crashMs);
  });

  it('do not blame the service for an exit code that reboots cause too', async () => {
    const { service, after, findings } = await swarm();
    await service('create --name web --image cut');
    expect(await after(170)).toEqual([expect.stringMatching(/exit code 255; .* restart of the node or its engine$/)]);
    expect((await findings())[0]?.action).toBe('unless one was restarted, see swarmctl service logs web');
  });

  it('name the update that stopped a service, and the way back', async () => {
    const { service, after, findings } = await swarm();
    await service('create --name web --image sound');
    await after(5);
    await service('update web --image crash');
    expect(await after(40)).toEqual(['critical: web does not run: it ended with exit code 3; its update is paused']);
    expect((await findings())[0]?.action).toContain('or go back: swarmctl service rollback web');
  });

  it('follow the runs of a corrected cron job, while an old one still cannot be scheduled', async () => {
    const { service, after } = await swarm();
    await service(`create --name job --image ends --replicas 0 --label com.swarmkit.cron=@daily ${NOWHERE}`);
    await service('run job');
    expect(await after(70)).toEqual([expect.stringContaining('cannot be scheduled')]);
    await service('update job --constraint node.role==manager');
    await service('run job');
    expect(await after(10)).toEqual([]);
    await service('update job --image crash --restart-condition none');
    await service('run job');
    expect(await after(10)).toEqual(['warning: the last run of cron job job failed: it ended with exit code 3']);
  });

  it('name the times that a hanging run costs, which a metric counts', async () => {
    const { cluster, service, after } = await swarm();
    await service('create --name job --image sound --replicas 0 --label com.swarmkit.cron=@hourly');
    await service('run job');
    await after(5);
    cluster.manager.jumpClock(3_600_000);
    expect(await after(40)).toEqual([expect.stringMatching(/^warning: cron job job skipped a run: .* had not ended$/)]);
    const counts = cluster.manager.life?.node.readings().filter(({ name }) => name === 'swarm_automatic_acts_total');
    expect(counts?.find(({ labels }) => Object.values(labels).includes('cron-skip'))?.value).toBe(1);
  });

  it('last between rare crashes', async () => {
    const { service, after } = await swarm();
    await service('create --name web --image rare');
    await after(1_100);
    for (let look = 0; look < 10; look++) expect(await after(40)).toEqual([expect.stringContaining('keep failing')]);
  });

  it('need no task history', async () => {
    const { run, service, after } = await swarm();
    await run('cluster update --taskhistory 1');
    await service('create --name web --image late');
    await service('create --name hourly --image ends --restart-delay 1h');
    expect(await after(150)).toEqual(['critical: web does not run: it ended with exit code 4']);
  });

  it('leave out a slow start and a reboot', async () => {
    const { reboot, service, after } = await swarm();
    await service('create --name web --image slow --replicas 3');
    expect([await after(15), await after(30)]).toEqual([[], []]);
    await reboot();
    expect(await after(60)).toEqual([]);
  });

  it('leave out a long update, in which one replica after the other lacks', async () => {
    const { service, after } = await swarm();
    await service('create --name web --image sound --replicas 6');
    await after(5);
    await service('update web --image slow --update-parallelism 1');
    for (let look = 0; look < 13; look++) expect(await after(10)).toEqual([]);
  });

  it.each([
    ['--image missing', 'warning: the update of web is paused: a new task failed: no such image'],
    [NOWHERE, `warning: the update of web cannot be scheduled: ${NO_NODE}`],
  ])('name an update with %s, although the old task runs', async (flags, finding) => {
    const { service, after } = await swarm();
    await service('create --name web --image sound --update-order start-first');
    expect(await after(70)).toEqual([]);
    await service(`update web ${flags}`);
    expect(await after(70)).toEqual([finding]);
  });

  it('name each update that rolled itself back until it is dismissed, and no rollback on request', async () => {
    const { cluster, run, service, after } = await swarm();
    await service('create --name web --image sound --update-on-failure rollback');
    for (let round = 0; round < 2; round++) {
      await after(5);
      await service('update web --image crash');
      expect(await after(400)).toEqual([
        'warning: the update of web failed and was rolled back: a new task failed: it ended with exit code 3',
      ]);
      expect((await run('cluster doctor')).out).toContain(
        'or dismiss it:\n         swarmctl cluster dismiss service:web\n',
      );
      expect((await run('cluster dismiss web')).err).toContain('no finding "web": you can dismiss service:web');
      expect(await run('cluster dismiss service:web')).toMatchObject({ code: 0 });
      expect(await run('cluster doctor')).toMatchObject({ code: 0 });
    }
    expect((await cluster.wait(cluster.control().listResources({}, { signal: NEVER }))).resources).toHaveLength(1);
    await service('update web --image other');
    await after(20);
    await service('rollback web');
    expect(await after(20)).toEqual([]);
  });
});

describe('the list of findings', () => {
  it('names a hold, which cannot be dismissed', async () => {
    const { run, findings } = await swarm();
    await run('cluster hold');
    expect(await findings()).toMatchObject([{ id: 'hold', action: 'swarmctl cluster release' }]);
    expect((await run('cluster dismiss hold')).err).toContain('while automation is on hold: swarmctl cluster release');
    await run('cluster release');
    expect(await findings()).toEqual([]);
  });

  it('names a lost node, and a service that was well until then', async () => {
    const { cluster, service, after } = await swarm();
    const worker = cluster.addWorker();
    await after(5);
    await service('create --name web --image sound --replicas 2');
    await service('create --name db --image sound --constraint node.role==worker');
    expect(await after(70)).toEqual([]);
    await cluster.stop(worker);
    expect(await after(40)).toEqual([
      expect.stringContaining('critical: db may be down: no suitable node'),
      'warning: node w2 is down: 1 of its 2 tasks runs elsewhere',
    ]);
  });

  it('is in the metrics of every manager, and outlasts the leader and the quorum', async () => {
    const { cluster, service, after, findings } = await swarm(3);
    await service('create --name web --image missing');
    await after(30);
    const labels = { id: 'service:web', code: 'service-down', severity: 'critical' };
    for (const { life } of cluster.serving) {
      expect(life?.node.readings()).toEqual(
        expect.arrayContaining([
          expect.objectContaining({ name: 'swarm_findings', labels: { severity: 'critical' }, value: 1 }),
          expect.objectContaining({ name: 'swarm_finding_start_time_seconds', labels }),
        ]),
      );
    }
    const last = cluster.serving.at(-1);
    const sinceMs = (await findings(last))[0]?.sinceMs;
    for (const machine of cluster.serving.slice(0, -1)) {
      await cluster.stop(machine);
      await cluster.step(20_000);
      expect(await findings(last)).toContainEqual(expect.objectContaining({ ...labels, sinceMs }));
    }
    expect(await findings(last)).toContainEqual(expect.objectContaining({ id: 'no-leader', code: 'quorum-lost' }));
  });
});
