import { beforeAll, describe, expect, it } from 'vitest';

import { words, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, joinWorker, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires } from '../../support/runner/requirements.js';
import { containersOf, converged } from '../../support/lab/swarm.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { installEarlier } from '../../support/traffic/builds.js';
import { waitFor } from '../../support/lab/wait.js';

/** Numbers its rows, and acknowledges each in its log. */
const WRITER = `cd /data; touch rows
  [ -e table ] || { dd if=/dev/urandom of=table bs=1M count=20 2>/dev/null; chown 999:998 table; chmod 640 table; }
  n=$(wc -l <rows); while :; do n=$((n + 1)); echo $n >>rows; echo $n; usleep 20000; done`;

const CREATE =
  'service create --detach --no-resolve-image --name db --label com.swarmkit.data=stay --stop-grace-period 0s ' +
  '--mount source=rows,target=/data busybox sh -c';

const DRAIN = 'node drain leader --move-data --yes';

const TABLE = 'cd /data; sha1sum table; stat -c "%u:%g %a %Y" table';

requires({ ...MACHINES, release: '0.11.0' })('moves beside release 0.11.0, which cannot copy while tasks run', () => {
  describe.each(['leader', 'worker'])('as the %s', (older) => {
    const lab = useLab();
    let leader: OurMachine;
    let worker: OurMachine;
    let swarmctl: DockerCli;

    beforeAll(async () => {
      const [network, earlier] = await Promise.all([lab.network(), installEarlier(lab, '0.11.0')]);
      const start = async (name: string) =>
        addSwarmd(lab, await startMachine(lab, network, name), [], name === older ? earlier : undefined);
      [leader, worker] = await Promise.all([start('leader'), start('worker')]);
      swarmctl = lab.cli(`${REPOSITORY}/bin/swarmctl`, leader.swarmd, { SWARM_SOCKET: leader.swarmd.controlSocket });
      await leader.docker.ok(words(`swarm init --advertise-addr ${leader.address}`));
      await leader.docker.ok([...words(CREATE), WRITER]);
      await writerOn(leader);
      await joinWorker(leader, worker);
    }, 600_000);

    async function writerOn({ hostname, engine }: OurMachine) {
      expect(await converged(leader.docker, 'db', 1, HEAVY)).toMatchObject([{ Node: hostname }]);
      const id = (await containersOf(engine, 'db'))[0]?.ID ?? '';
      const acknowledged = async () => (await engine.lines(['logs', id])).map(Number);
      await waitFor('a row', async () => (await acknowledged()).length > 0);
      return { acknowledged, run: (script: string) => engine.lines(['exec', id, 'sh', '-c', script]) };
    }

    async function expectMove(command: string, from: OurMachine, to: OurMachine): Promise<void> {
      const before = await writerOn(from);
      const table = await before.run(TABLE);
      const { code, stdout, stderr } = await swarmctl.run(words(command), HEAVY);
      expect([code, stdout + stderr]).toEqual([0, expect.stringContaining('for the whole copy')]);
      expect(stderr).not.toContain('no direct access');
      const after = await writerOn(to);
      expect(await after.run(TABLE)).toEqual(table);
      expect((await after.acknowledged())[0]).toBeGreaterThan((await before.acknowledged()).at(-1) ?? Infinity);
      const rows = await after.run('cat /data/rows');
      expect(rows).toEqual(rows.map((_row, at) => `${at + 1}`));
    }

    it('keep every row on the way to the worker', () => expectMove('data move rows --to worker', leader, worker));

    it('keep every row on the way back', () => expectMove('data move rows --to leader --replace', worker, leader));

    if (older === 'leader') {
      it('are refused in a drain, which leaves the service running', async () => {
        expect(await swarmctl.refused(words(DRAIN))).toMatch(/runs stock Docker/);
        await writerOn(leader);
      });
      return;
    }

    it('keep every row in a drain', async () => {
      await worker.engine.ok(words('container prune --force'));
      await worker.engine.ok(words('volume rm rows'));
      await expectMove(DRAIN, leader, worker);
    });
  });
});
