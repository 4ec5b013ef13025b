import { cpSync } from 'node:fs';

import { expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { MACHINES } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';
import { converged, nodeIs, nodes, runningTasks } from '../../support/lab/swarm.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';
import { SWARMD } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { Host } from '../../support/traffic/host.js';

/** Its registry is a closed port of the host, so the pull fails at once. */
const IMAGE = '127.0.0.1:1/busybox';

// The simulator has the other stories.
requires(MACHINES)("a copy of a worker's machine", () => {
  const lab = useLab();

  it('is refused, says why, and joins as a node of its own after it has left', async () => {
    const network = await lab.network();
    const start = async (name: string) => Host.start(lab, name, await network.namespace(), SWARMD);
    const [manager, worker, copy] = await Promise.all([start('m1'), start('w1'), start('w2')]);
    const { docker, namespace } = manager;
    await docker.ok(words(`swarm init --advertise-addr ${namespace.address} --availability drain`));
    const token = await docker.ok(words('swarm join-token --quiet worker'));
    const join = words(`swarm join --token ${token} ${namespace.address}:2377`);
    await worker.docker.ok(join);
    for (const host of [worker, copy]) await host.docker.ok(['tag', 'busybox', IMAGE]);
    await docker.ok(
      words(`service create --detach --no-resolve-image --name db --stop-signal KILL ${IMAGE} sleep 999`),
    );
    await converged(docker, 'db', 1, HEAVY);
    const tasks = async () => (await runningTasks(docker, 'db')).map(({ ID }) => ID);
    const before = await tasks();

    await copy.swarmd.stop();
    cpSync(worker.swarmd.stateDir, copy.swarmd.stateDir, { recursive: true });
    await copy.swarmd.start();
    const doctor = async () =>
      (await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} cluster doctor --verbose`))).stdout;
    const finding = `WARNING: node w1 at ${worker.namespace.address} has a copy: w2 at ${copy.namespace.address}`;
    await eventually(async () => expect(await doctor()).toContain(finding), HEAVY);
    const reason = `this node is already running at ${worker.namespace.address}`;
    expect(copy.swarmd.logged(/is a copy of a node/)).toMatchObject([{ error: expect.stringContaining(reason) }]);
    expect(await copy.docker.ok(words('info --format {{.Swarm.Error}}'))).toContain(reason);
    expect([await tasks(), [...(await worker.containers()).keys()]]).toEqual([before, before]);
    expect((await copy.containers()).size).toBe(0);

    await copy.docker.ok(words('swarm leave'));
    await copy.docker.ok(join);
    await nodeIs(docker, 'w2', 'Ready');
    expect(await nodes(docker)).toHaveLength(3);
    await eventually(async () => expect(await doctor()).not.toContain('has a copy'), HEAVY);
    expect(await tasks()).toEqual(before);
  });
});
