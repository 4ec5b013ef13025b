import { existsSync } from 'node:fs';
import { copyFile, mkdir, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import {
  addSwarmd,
  joinWorker,
  MACHINES,
  startMachine,
  type Machine,
  type OurMachine,
} from '../../support/installation/machines.js';
import type { TestNetwork } from '../../support/lab/network.js';
import { curl, startPebble, type Pebble } from '../../support/proxy/pebble.js';
import { eventually } from '../../support/networks/probes.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { requires, TRAEFIK } from '../../support/runner/requirements.js';
import { converged, runningTasks, SHORT_HEARTBEAT } from '../../support/lab/swarm.js';
import { swarmctlInside } from '../../support/lab/swarmctl.js';
import { HEAVY } from '../../support/runner/time-limits.js';

const DOMAIN = 'shop.test';
/** A name with several addresses. The first is that of the node that fails. */
const MANAGERS = 'managers.test';
const REQUESTS = 20;
/** Its registry refuses at once. */
const IMAGE = '127.0.0.1:1/busybox';

requires({ ...MACHINES, https: true })('examples/https', () => {
  const lab = useLab();
  let lan: TestNetwork;
  let directory: string;
  let manager: OurMachine;
  let worker: OurMachine;
  let pebble: Pebble;

  const docker = (command: string): Promise<string> => manager.docker.ok(words(command));
  const swarmctl = async (command: string): Promise<string> => {
    const { code, stdout, stderr } = await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} ${command}`));
    expect(code, stderr).toBe(0);
    return words(stdout).join(' ');
  };
  const deploy = async (): Promise<void> => {
    const env = { DOMAIN, MANAGER: MANAGERS, ACME_SERVER: pebble.directory };
    const files = `--compose-file ${directory}/stack.yml --compose-file ${directory}/images.yml`;
    await manager.docker.ok(words(`stack deploy --resolve-image never ${files} https`), { env });
  };
  /** Follows the redirection to HTTPS, and trusts only the CA's root. */
  const page = ({ address }: Machine): Promise<string> =>
    curl(`--location --cacert ${directory}/root.pem --connect-to ::${address}: http://${DOMAIN}/`);
  const expectPage = (node: Machine): Promise<void> =>
    eventually(async () => expect(await page(node)).toBe(`https for ${lan.address}\n`), HEAVY);

  beforeAll(async () => {
    [lan, directory] = [await lab.network(), lab.makeDirectory()];
    const start = async (name: string, ...args: readonly string[]) =>
      addSwarmd(lab, await startMachine(lab, lan, name), args);
    [manager, worker] = await Promise.all([
      start('manager', '--listen-users', ':2376', '--users-name', MANAGERS),
      start('worker'),
    ]);
    for (const { engine } of [manager, worker]) await engine.ok(['tag', 'busybox', IMAGE]);
    await docker(`swarm init --advertise-addr ${manager.address} ${SHORT_HEARTBEAT.join(' ')}`);
    await joinWorker(manager, worker);
    // So the tasks go to the worker, and the challenge comes through another node.
    await docker('node update --availability pause manager');
    pebble = await startPebble(lab, directory, lan.address, manager.address, { dns: '127.0.0.1:8053' });
    await writeStack(directory, [worker.address, manager.address]);
    await swarmctl(`user add traefik --role view --out ${directory}/traefik`);
    await deploy();
  });

  it("gets a certificate by the HTTP challenge, and tells the application the client's address", async () => {
    for (const name of ['traefik', 'whoami']) await converged(manager.docker, `https_${name}`, 1, HEAVY);
    await pebble.program.waitForOutput(/Issued certificate/, HEAVY);
    expect(pebble.program.output).toContain(
      `Attempting to validate w/ HTTP: http://${DOMAIN}:80/.well-known/acme-challenge/`,
    );
    for (const node of [manager, worker]) await expectPage(node);
  });

  it('restarts on the same node as a renewed user, and orders no new certificate', async () => {
    const [old] = await runningTasks(manager.docker, 'https_traefik');
    await swarmctl(`user renew traefik --out ${directory}/traefik`);
    await deploy();
    await eventually(async () =>
      expect(await runningTasks(manager.docker, 'https_traefik')).toMatchObject([
        { Node: 'worker', ID: expect.not.stringContaining(old?.ID ?? '') },
      ]),
    );
    await expectPage(manager);
    expect(pebble.orders()).toBe(1);
  });

  it("answers again after the loss of Traefik's node, with one new certificate and without a command", async () => {
    await docker('node update --availability active manager');
    // With a task that stays, Traefik orders its certificate as soon as it starts.
    await docker('service scale --detach https_whoami=2');
    const tasks = await converged(manager.docker, 'https_whoami', 2);
    expect(tasks.map(({ Node }) => Node).sort()).toEqual(['manager', 'worker']);
    await worker.view.run('ip link set eth0 down');
    await expectPage(manager);
    const answers = [];
    for (let request = 0; request < REQUESTS; request++) answers.push(await page(manager));
    expect(answers).toEqual(Array.from({ length: REQUESTS }, () => `https for ${lan.address}\n`));
    expect(pebble.orders()).toBe(2);
    const doctor = await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} cluster doctor --verbose`));
    expect(doctor.stdout).toContain('node worker is down');
    expect(doctor.stdout).not.toContain('https_certificates');
  });
});

/** Writes the example, and a second file that replaces its images: tests have no registry. */
async function writeStack(directory: string, managers: readonly string[]): Promise<void> {
  await copyFile(`${REPOSITORY}/examples/https/stack.yml`, `${directory}/stack.yml`);
  await mkdir(`${directory}/cgi-bin`);
  const page = `printf 'Content-Type: text/plain\\r\\n\\r\\n'; echo "$HTTP_X_FORWARDED_PROTO for $HTTP_X_FORWARDED_FOR"`;
  await writeFile(`${directory}/cgi-bin/index.cgi`, `#!/bin/sh\n${page}\n`, { mode: 0o755 });
  const common = { image: IMAGE, stop_grace_period: '1s', deploy: { restart_policy: { delay: '1s' } } };
  const loader = ['/lib', '/lib64', '/usr/lib'].filter(existsSync).map((path) => `${path}:${path}:ro`);
  const services = {
    traefik: {
      ...common,
      entrypoint: ['/traefik'],
      extra_hosts: managers.map((address) => `${MANAGERS}:${address}`),
      environment: { LEGO_CA_CERTIFICATES: '/pebble.pem' },
      volumes: [...loader, `${TRAEFIK}:/traefik:ro`, `${directory}/pebble.pem:/pebble.pem:ro`],
    },
    whoami: { ...common, entrypoint: words('httpd -f -h /www'), volumes: [`${directory}/cgi-bin:/www/cgi-bin:ro`] },
  };
  await writeFile(`${directory}/images.yml`, JSON.stringify({ version: '3.8', services }));
}
