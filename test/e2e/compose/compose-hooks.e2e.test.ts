import { beforeAll, describe, expect, it } from 'vitest';

import type { Case } from '../../support/compose-comparison/case.js';
import { homeWith, TriedProject } from '../../support/compose-comparison/project.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  inside,
  joinWorker,
  MACHINES,
  startMachine,
  type OurMachine,
} from '../../support/installation/machines.js';
import { eventually, OUTSIDE } from '../../support/networks/probes.js';
import { COMPOSE_5, requires } from '../../support/runner/requirements.js';
import { converged } from '../../support/lab/swarm.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const hooks = (...scripts: readonly string[]) => ({
  stop_signal: 'SIGKILL',
  post_start: scripts.map((script) => ({ command: ['sh', '-c', script] })),
});

requires({ ...MACHINES, newestClients: true, compose5: true })('a project with hooks', () => {
  const lab = useLab();
  let [m1, w1] = [] as unknown as [OurMachine, OurMachine];

  async function projectOf(name: string, tried: Case): Promise<TriedProject> {
    const place = { directory: lab.makeDirectory(), digits: 80, name };
    const project = new TriedProject({ ...place, host: m1, runner: 'swarm', home: await homeWith(lab, COMPOSE_5) });
    await project.write([tried]);
    return project;
  }

  async function deploy(project: TriedProject, flags = '--yes'): Promise<string> {
    const { code, stdout, stderr } = await project.deploy(flags);
    return `${code}: ${stdout}${stderr}`;
  }

  describe('on two nodes', () => {
    beforeAll(async () => {
      const lan = await lab.network();
      const start = async (name: string, flags?: string[]) => addSwarmd(lab, await startMachine(lab, lan, name), flags);
      [m1, w1] = await Promise.all([start('m1', ['--listen-users', ':2376']), start('w1')]);
      await m1.docker.ok(words(`swarm init --advertise-addr ${m1.address}`));
      await joinWorker(m1, w1);
    });

    it('is deployed by the role deploy, with a named network, the time zone and ports on the manager', async () => {
      const server = (published: number) => ({
        ...hooks('until wget -qO /seen http://web/; do sleep 1; done'),
        ports: [{ target: 80, published, mode: 'host' }],
        volumes: ['/etc/localtime:/zone:ro'],
      });
      const project = await projectOf('shop', {
        services: { web: server(8001), api: server(8002) },
        top: { networks: { default: { name: 'demo-net' } } },
      });
      const keys = `${lab.makeDirectory()}/ci`;
      await swarmctl(m1.swarmd, words(`user add ci --role deploy --stack shop --ports 8000-8099 --out ${keys}`));
      const endpoint = `host=tcp://${m1.address}:2376,ca=${keys}/ca.pem,cert=${keys}/cert.pem,key=${keys}/key.pem`;
      expect(await project.docker(`context create ci --docker ${endpoint}`)).toMatchObject({ code: 0 });
      expect(await deploy(project, '--context ci --yes')).toMatch(/^0: .*port 8001\/tcp -> shop_web:80 \(on m1\)/s);
      for (const port of [8001, 8002]) expect(await OUTSIDE.output(`page ${m1.address} ${port}`)).toBe('ok');
      expect(await (await inside(m1, 'shop_api')).output('cat /seen; head -c 4 /zone')).toBe('ok\nTZif');
      expect((await deploy(project, '--context ci --plan --verbose')).match(/service .*: stays/g)).toHaveLength(2);
      expect(await swarmctl(m1.swarmd, words('stack run -T shop web ls /'))).not.toContain('seen');
    });

    it('runs each hook once in each container, also if the agent restarts meanwhile', async () => {
      const slow = {
        ...hooks('echo 1 >>/log', 'echo 2 >>/log; until test -e /go; do echo waiting; sleep 1; done', 'echo 3 >>/log'),
        deploy: { placement: { constraints: ['node.hostname==w1'] }, restart_policy: { delay: '1s' } },
      };
      expect(await deploy(await projectOf('once', { services: { slow } }), '--yes --detach')).toMatch(/^0: /);
      const run = async (command: string) => (await inside(w1, 'once_slow')).output(command);
      const logged = (text: string) => eventually(async () => expect(await run('xargs </log')).toBe(text), HEAVY);
      await logged('1 2');
      await w1.swarmd.stop();
      await w1.swarmd.startActive();
      expect(await m1.docker.ok(words('service ps once_slow'))).toContain('Starting');
      await run('touch /go');
      await converged(m1.docker, 'once_slow', 1, HEAVY);
      await logged('1 2 3');
      await w1.engine.ok(['kill', await w1.engine.ok(words('ps --quiet --filter name=once_slow'))]);
      await logged('1 2');
    });

    it('replaces a sidecar whose owner ends during its hook', async () => {
      const owner = { ...hooks(), deploy: { placement: { constraints: ['node.hostname==w1'] } } };
      const side = {
        ...hooks('touch /waits; sleep 999'),
        command: ['sleep', '999'],
        network_mode: 'service:owner',
        restart: 'no',
      };
      expect(await deploy(await projectOf('pair', { services: { owner, side } }), '--yes --detach')).toMatch(/^0: /);
      const idOf = (name: string) => w1.engine.ok(words(`ps --quiet --filter name=pair_${name}`));
      await eventually(
        async () => expect(await (await inside(w1, 'pair_side')).output('ls /waits')).toBe('/waits'),
        HEAVY,
      );
      const first = await idOf('side');
      await w1.engine.ok(['kill', await idOf('owner')]);
      await eventually(async () => expect(['', first]).not.toContain(await idOf('side')), HEAVY);
    });

    it.each([
      ['failing', hooks('true', 'echo no bucket >&2; exit 3'), 'hook 2 ended with 3; the hook printed: no bucket'],
      ['mistyped', { ...hooks(), post_start: [{ command: 'nothing' }] }, 'executable file not found'],
      ['crashing', { ...hooks('sleep 999'), command: ['sh', '-c', 'sleep 1; exit 4'] }, 'non-zero exit (4)'],
    ])('fails with the cause, and leaves no container running: %s', async (name, keys, cause) => {
      const printed = await deploy(await projectOf(name, { services: { app: { ...keys, restart: 'no' } } }));
      expect(printed).toMatch(/^1: /);
      expect(printed).toContain(cause);
      for (const { engine } of [m1, w1]) expect(await engine.ok(['ps'])).not.toContain(name);
    });
  });
});
