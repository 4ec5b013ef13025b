import { expect, it } from 'vitest';

import { statesIn } from '../../../src/features/alerts/manager/world.test-helper.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { startReceiver } from '../../support/monitoring/receiver.js';
import { requires } from '../../support/runner/requirements.js';
import { swarmctl, swarmctlInside } from '../../support/lab/swarmctl.js';
import { init, join, leaderAmong, SLOW, TestSwarm, type Member } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const ID = 'service:web';
const LONG_WAIT = { timeoutMs: 240_000 };

async function targetsAt({ controlSocket }: Member): Promise<readonly { readonly firing?: readonly string[] }[]> {
  const { stdout } = await swarmctlInside(['--socket', controlSocket, ...words('alert ls --json')]);
  return JSON.parse(stdout) as [];
}

requires({ cli: true })('alerts of three managers', () => {
  const lab = useLab();

  it('fire and clear once, across a failing receiver and a new leader', { timeout: 600_000 }, async () => {
    let tries = 0;
    const { host, received } = await startReceiver((body) => (body.includes(ID) && ++tries === 1 ? 500 : 200));
    // A busy machine has other problems too, such as a slow disk.
    const heard = (): readonly string[] =>
      received
        .flatMap(({ status, body }) => statesIn(body).map((state) => `${status} ${state}`))
        .filter((line) => line.endsWith(ID));
    const swarm = new TestSwarm(lab);
    const managers = await Promise.all([swarm.ours('m1'), swarm.ours('m2'), swarm.ours('m3')]);
    const [m1, m2, m3] = managers;
    await init(m1);
    await join(m2, m1, 'manager');
    await join(m3, m1, 'manager');
    await swarmctl(m2, words('alert add ops --url-file -'), { stdin: `http://ann:MARKER@${host}/MARKER\n` });

    await m1.docker.ok(
      words('service create --detach --no-resolve-image --name web --env KEY=MARKER busybox:1 false'),
      SLOW,
    );
    await waitFor('the first message', () => heard().length >= 2, LONG_WAIT);
    await waitFor('its record', async () => (await targetsAt(m2))[0]?.firing?.includes(ID), LONG_WAIT);

    const old = await leaderAmong(m1, managers);
    await old.process.kill();
    const others = managers.filter((manager) => manager !== old);
    const leader = await leaderAmong(old === m1 ? m2 : m1, others);
    const repair = `service update --detach --no-resolve-image --constraint-add node.hostname!=${old.name} web --args`;
    await waitFor('the update', () => leader.docker.ok([...words(repair), 'sleep 1000'], SLOW), LONG_WAIT);
    await waitFor('the last message', () => heard().length >= 3, LONG_WAIT);

    expect(heard()).toEqual([`500 firing ${ID}`, `200 firing ${ID}`, `200 cleared ${ID}`]);
    const logs = managers.map(({ process }) => process.program.output);
    expect(JSON.stringify([logs, received.map(({ body }) => body), await targetsAt(leader)])).not.toContain('MARKER');
  });
});
