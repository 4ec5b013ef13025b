import { mkdir, writeFile } from 'node:fs/promises';

import { expect, it } from 'vitest';

import { homeWith } from '../../support/compose-comparison/project.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { COMPOSE_5, requires } from '../../support/runner/requirements.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { SWARMCTL } from '../../support/lab/swarmctl.js';

const LONG = { timeout: 420_000 };

const serviceWith = (volume: string) => ({
  image: 'busybox',
  command: ['sh', '-c', 'trap exit TERM; echo row >>/data/rows; sleep 9999 & wait'],
  volumes: [`${volume}:/data`],
  deploy: { update_config: { monitor: '1ms' } },
});

const FILE = {
  services: { a: serviceWith('rows'), b: serviceWith('moved'), c: serviceWith('written') },
  volumes: { rows: {}, moved: {}, written: {} },
};

requires({ ...MACHINES, newestClients: true, newestEngine: true, compose5: true })('stack rm --volumes', () => {
  const lab = useLab();

  it("keeps another node's project of the same name, and an old copy that was written to", LONG, async () => {
    const network = await lab.network();
    const start = async (name: string): Promise<OurMachine> => addSwarmd(lab, await startMachine(lab, network, name));
    const [m1, w1] = await Promise.all([start('m1'), start('w1')]);
    await m1.docker.ok(words(`swarm init --advertise-addr ${m1.address}`));
    const token = await m1.docker.ok(words('swarm join-token --quiet worker'));
    await w1.docker.ok(words(`swarm join --token ${token} ${m1.address}:2377`));
    await nodeIs(m1.docker, 'w1', 'Ready');
    const cwd = `${lab.makeDirectory()}/app`;
    const home = await homeWith(lab, COMPOSE_5);
    await mkdir(cwd);
    await writeFile(`${cwd}/compose.yaml`, JSON.stringify(FILE));
    const run = async (machine: OurMachine, line: string): Promise<string> => {
      const [program = '', ...args] = words(line);
      const env = {
        PATH: `${home}:${process.env['PATH']}`,
        DOCKER_CONFIG: home,
        DOCKER_HOST: `unix://${machine.swarmd.socketPath}`,
        SWARM_SOCKET: m1.swarmd.controlSocket,
      };
      const options = { cwd, env, timeoutMs: LONG.timeout / 2 };
      const { code, stdout, stderr } = await runCommand(program === 'swarmctl' ? SWARMCTL : program, args, options);
      expect(code, stderr + stdout).toBe(0);
      return stderr + stdout;
    };
    const volumesOn = async (machine: OurMachine) =>
      (await machine.docker.ok(words('volume ls --quiet'))).split('\n').filter((name) => /^app_[a-z]+$/.test(name));

    await run(m1, 'docker compose up -d');
    await run(w1, 'docker compose up -d a');
    await run(m1, 'swarmctl stack deploy app --adopt=app@m1 --yes');
    await run(w1, 'docker compose down');
    await run(m1, 'swarmctl data move app_moved app_written --to w1');
    await run(m1, 'docker run --rm --network none --volume app_written:/data busybox touch /data/rows');

    const said = await run(m1, 'swarmctl stack rm app --volumes --yes');
    expect(said).toContain('keep volume app_rows on w1: no record says');
    expect(said).toContain('keep volume app_written on m1: something outside the swarm has written to it');
    expect(said).toContain('removed volume app_moved on m1, w1');
    expect([await volumesOn(m1), await volumesOn(w1)]).toEqual([['app_written'], ['app_rows']]);
    expect(await run(w1, 'docker run --rm --network none --volume app_rows:/data busybox cat /data/rows')).toBe(
      'row\n',
    );
  });
});
