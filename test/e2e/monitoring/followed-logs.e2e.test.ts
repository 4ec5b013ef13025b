import { expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { requires } from '../../support/runner/requirements.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';
import { init, join, SLOW, statuses, TestSwarm } from '../../support/lab/test-swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

const COUNT = ['sh', '-c', 'i=0; while :; do i=$((i+1)); echo "line $i"; sleep 0.2; done'];

function numbersOf({ output }: Program): readonly number[] {
  return [...output.matchAll(/line (\d+)\n/g)].map(([, number]) => Number(number));
}

requires({ cli: true })('followers of a log', () => {
  const lab = useLab();

  it('get each line once, in swarmctl and in docker, when the leader is killed', async () => {
    const swarm = new TestSwarm(lab);
    const [m1, m2, m3] = await Promise.all([swarm.ours('m1'), swarm.ours('m2'), swarm.ours('m3')]);
    await init(m1);
    await join(m2, m1, 'manager');
    await join(m3, m1, 'manager');
    const create = words('service create --detach --name counter --constraint node.hostname==m3 busybox');
    await m2.docker.ok([...create, ...COUNT], SLOW);
    const args = words(`--socket ${m2.controlSocket} service logs counter --follow`);
    const followers = [
      lab.keep(new Program({ name: 'swarmctl', command: SWARMCTL, args })),
      lab.keep(m2.docker.background('docker', words('service logs --follow --raw counter'))),
    ];
    const allHave = (count: number) =>
      waitFor(`${count} lines`, () => followers.every((follower) => numbersOf(follower).length >= count), HEAVY);
    for (const follower of followers) follower.start();
    await allHave(10);

    expect(await statuses(m2)).toMatchObject({ m1: 'Leader' });
    await m1.process.kill();
    await allHave(Math.max(...followers.map((follower) => numbersOf(follower).length)) + 50);
    for (const numbers of followers.map(numbersOf)) expect(numbers).toEqual(numbers.map((_, at) => at + 1));
    for (const follower of followers) await follower.stop();
    await m2.docker.ok(words('service rm counter'), SLOW);
  });
});
