import { existsSync } from 'node:fs';
import { symlink } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import type { Case } from '../../support/compose-comparison/case.js';
import { homeWith, TriedProject, type Setting } from '../../support/compose-comparison/project.js';
import { runCommand, words, type CommandResult } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  inside,
  joinWorker,
  MACHINES,
  startMachine,
  type OurMachine,
} from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { COMPOSE_5, requires, TRAEFIK } from '../../support/runner/requirements.js';
import { converged, updateCompleted } from '../../support/lab/swarm.js';
import { swarmctl } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const BRISK = { stop_signal: 'SIGKILL', deploy: { restart_policy: { delay: '1s' } } };

const site = (text: string, port: number): object => ({
  ...BRISK,
  command: ['sh', '-c', `echo ${text} >/www/index.html; exec httpd -f -h /www -p ${port}`],
});

requires({ ...MACHINES, newestClients: true, compose5: true, https: true })('services that belong together', () => {
  const lab = useLab();
  let [m1, w1] = [] as unknown as [OurMachine, OurMachine];
  let digits = 70;

  async function projectOf(runner: Setting['runner']): Promise<TriedProject> {
    const place = { directory: lab.makeDirectory(), digits: ++digits, name: `p${digits}` };
    return new TriedProject({ ...place, host: m1, runner, home: await homeWith(lab, COMPOSE_5) });
  }

  async function up(project: TriedProject, tried: Case): Promise<string> {
    await project.write([tried]);
    return succeeded(
      await (project.setting.runner === 'swarm' ? project.deploy('--yes') : project.docker('compose up --detach')),
    );
  }

  async function page({ setting }: TriedProject, host: string): Promise<string> {
    const url = `http://${m1.address}:${setting.digits}01/`;
    return (await runCommand('curl', [...words('--silent --noproxy * --max-time 2 -H'), `Host: ${host}`, url])).stdout;
  }

  const nodeOf = async ({ setting }: TriedProject, name: string): Promise<string | undefined> =>
    (await converged(m1.docker, `${setting.name}_${name}`, 1, HEAVY))[0]?.Node;

  describe('on two nodes, beside Compose', () => {
    beforeAll(async () => {
      const lan = await lab.network();
      const start = async (name: string) => addSwarmd(lab, await startMachine(lab, lan, name));
      [m1, w1] = await Promise.all([start('m1'), start('w1')]);
      await m1.docker.ok(words(`swarm init --advertise-addr ${m1.address}`));
      await joinWorker(m1, w1);
    });

    it.concurrent("are found and reached by Traefik's Docker provider", async () => {
      const routes = async (runner: Setting['runner']): Promise<readonly string[]> => {
        const project = await projectOf(runner);
        const { name } = project.setting;
        // After swarmd setup, swarmd has the socket that projects mount.
        const socket = `${lab.makeDirectory()}/docker.sock`;
        await symlink((runner === 'swarm' ? m1.swarmd : m1.dockerd).socketPath, socket);
        await up(project, withTraefik(socket, name));
        const hosts = [`plain-${name}`, 'named.test', 'published.test', 'beside.test', 'hidden.test'];
        const pages = (): Promise<readonly string[]> => Promise.all(hosts.map((host) => page(project, host)));
        await eventually(async () => expect((await pages()).slice(0, 4).join('')).not.toMatch(/^$|404|Gateway/), HEAVY);
        return pages();
      };
      const [judge, ours] = await Promise.all([routes('compose'), routes('swarm')]);
      expect(judge).toEqual(['plain\n', 'named\n', 'published\n', 'beside\n', '404 page not found\n']);
      expect(ours).toEqual(judge);
    });

    it.concurrent('keep a sidecar in its owner through an update, a kill and a move', async () => {
      const [judge, ours] = await Promise.all([projectOf('compose'), projectOf('swarm')]);
      const shows = (project: TriedProject, version: string): Promise<void> =>
        eventually(async () => expect(await page(project, 'any')).toBe(`${version}\n`), HEAVY);
      for (const version of ['one', 'two']) {
        await Promise.all([judge, ours].map((one) => up(one, withSidecar(version)).then(() => shows(one, version))));
      }

      const [here, there] = (await nodeOf(ours, 'vpn')) === 'm1' ? [m1, w1] : [w1, m1];
      const { name } = ours.setting;
      const containers = (host: OurMachine, service: string, flags = ''): Promise<string> =>
        host.engine
          .ok(words(`ps --quiet --no-trunc --filter name=${name}_${service} ${flags}`))
          .then((ids) => ids.trim());
      await updateCompleted(m1.docker, `${name}_vpn`, HEAVY);
      const killed = await containers(here, 'vpn');
      await here.engine.ok(['kill', killed]);
      await eventually(
        async () => expect(await containers(here, 'vpn')).not.toMatch(new RegExp(`^$|${killed}`)),
        HEAVY,
      );
      await shows(ours, 'two');

      const expectNoOwnNetwork = async (host: OurMachine): Promise<void> => {
        const ids = words(await containers(host, 'client', '--all'));
        const modes = await host.engine.ok(['inspect', '--format', '{{.HostConfig.NetworkMode}}', ...ids]);
        expect(modes).toMatch(/^((container:\w+|none)\n?)+$/);
      };
      await expectNoOwnNetwork(here);

      await swarmctl(m1.swarmd, words(`data move ${name}_state --to ${there.hostname}`));
      await shows(ours, 'two');
      expect([await nodeOf(ours, 'vpn'), await nodeOf(ours, 'client')]).toEqual([there.hostname, there.hostname]);
      expect(await (await inside(there, `${name}_client`)).output('cat /state/runs | xargs')).toBe('run run run run');
      await expectNoOwnNetwork(there);
      expect(await m1.docker.ok(words(`service ps ${name}_client`))).not.toMatch(/Failed|Rejected/);
    });
  });
});

/** The client serves the version of its owner, which it fetches from localhost at its start. It fails if it starts too early. */
function withSidecar(version: string): Case {
  const serve = 'echo run >>/state/runs; wget -qO /www/index.html localhost && exec httpd -f -p 81 -h /www';
  return {
    services: {
      vpn: {
        ...BRISK,
        command: ['sh', '-c', `sleep 1; echo ${version} >/www/index.html; exec httpd -f -h /www`],
        healthcheck: { test: 'wget -qO- localhost', interval: '500ms', timeout: '30s', retries: 100 },
        ports: ['${P}01:81'],
      },
      client: {
        network_mode: 'service:vpn',
        depends_on: { vpn: { condition: 'service_healthy' } },
        restart: 'no',
        stop_signal: 'SIGKILL',
        command: ['sh', '-c', serve],
        volumes: ['state:/state'],
      },
    },
    top: { volumes: { state: {} } },
  };
}

function withTraefik(socket: string, project: string): Case {
  const loader = ['/lib', '/lib64', '/usr/lib'].filter(existsSync).map((path) => `${path}:${path}:ro`);
  const route = (name: string, more: object = {}) => ({
    [`traefik.http.routers.${name}.rule`]: `Host(\`${name}.test\`)`,
    ...more,
  });
  const front = { 'traefik.docker.network': `${project}_front` };
  const port = { 'traefik.http.services.beside.loadbalancer.server.port': '85' };
  return {
    services: {
      proxy: {
        ...BRISK,
        entrypoint: ['/traefik'],
        command: [
          '--providers.docker',
          `--providers.docker.constraints=Label(\`com.docker.compose.project\`,\`${project}\`)`,
          '--providers.providersThrottleDuration=100ms',
          '--global.checkNewVersion=false',
          '--entrypoints.web.address=:80',
        ],
        volumes: [...loader, `${TRAEFIK}:/traefik:ro`, `${socket}:/var/run/docker.sock`],
        ports: ['${P}01:80'],
        networks: ['front'],
      },
      plain: { ...site('plain', 81), expose: [81], networks: ['front'] },
      named: { ...site('named', 82), expose: [82], networks: ['back', 'front'], labels: route('named', front) },
      published: { ...site('published', 83), ports: ['${P}02:83'], networks: ['front'], labels: route('published') },
      beside: { ...site('beside', 85), network_mode: 'service:plain', labels: route('beside', port) },
      hidden: {
        ...site('hidden', 86),
        expose: [86],
        networks: ['front'],
        labels: route('hidden', { 'traefik.enable': 'false' }),
      },
    },
    top: { networks: { front: {}, back: {} } },
  };
}

function succeeded({ code, stdout, stderr }: CommandResult): string {
  expect(code, stdout + stderr).toBe(0);
  return stdout + stderr;
}
