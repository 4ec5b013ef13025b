import { existsSync } from 'node:fs';
import { copyFile, mkdir, writeFile } from 'node:fs/promises';

import { beforeAll, expect, it } from 'vitest';

import { makeCertificate } from './support/certificate.js';
import { runCommand, words } from './support/docker-cli.js';
import { useLab, type Lab } from './support/lab.js';
import { addSwarmd, joinWorker, MACHINES, startMachine, type Machine, type OurMachine } from './support/machines.js';
import type { TestNetwork } from './support/network.js';
import { eventually } from './support/probes.js';
import { Program } from './support/program.js';
import { REPOSITORY } from './support/repository.js';
import { PEBBLE, requires, TRAEFIK } from './support/requirements.js';
import { converged } from './support/swarm.js';
import { swarmctlInside } from './support/swarmctl.js';

const DOMAIN = 'shop.test';
/** Its registry refuses at once. */
const IMAGE = '127.0.0.1:1/busybox';

requires({ ...MACHINES, https: true })('examples/https', () => {
  const lab = useLab();
  let lan: TestNetwork;
  let directory: string;
  let manager: OurMachine;
  let worker: OurMachine;
  let pebble: Program;

  const docker = (command: string): Promise<string> => manager.docker.ok(words(command));
  const swarmctl = async (command: string): Promise<string> => {
    const { code, stdout, stderr } = await swarmctlInside(words(`--socket ${manager.swarmd.controlSocket} ${command}`));
    expect(code, stderr).toBe(0);
    return words(stdout).join(' ');
  };
  const deploy = async (): Promise<void> => {
    const env = { DOMAIN, MANAGER: manager.address, ACME_SERVER: `https://${lan.address}:14000/dir` };
    const files = `--compose-file ${directory}/stack.yml --compose-file ${directory}/images.yml`;
    await manager.docker.ok(words(`stack deploy --resolve-image never ${files} https`), { env });
  };
  /** Follows the redirection to HTTPS, and trusts only the CA's root. */
  const expectPage = ({ address }: Machine): Promise<void> =>
    eventually(async () => {
      const page = await curl(`--location --cacert ${directory}/root.pem --connect-to ::${address}: http://${DOMAIN}/`);
      expect(page).toBe(`https for ${lan.address}\n`);
    });

  beforeAll(async () => {
    [lan, directory] = [await lab.network(), lab.makeDirectory()];
    const start = async (name: string, ...args: readonly string[]) =>
      addSwarmd(lab, await startMachine(lab, lan, name), args);
    [manager, worker] = await Promise.all([start('manager', '--listen-users', ':2376'), start('worker')]);
    for (const { engine } of [manager, worker]) await engine.ok(['tag', 'busybox', IMAGE]);
    await docker(`swarm init --advertise-addr ${manager.address} --dispatcher-heartbeat 1m`);
    await joinWorker(manager, worker);
    // So the tasks go to the worker, and the challenge comes through another node.
    await docker('node update --availability pause manager');
    pebble = await startPebble(lab, directory, lan.address, manager.address);
    await writeStack(directory);
    await swarmctl(`user add traefik --role view --out ${directory}/traefik`);
    await deploy();
  });

  it("gets a certificate by the HTTP challenge, and tells the application the client's address", async () => {
    for (const name of ['traefik', 'whoami']) await converged(manager.docker, `https_${name}`, 1);
    await pebble.waitForOutput(/Issued certificate/);
    expect(pebble.output).toContain(`Attempting to validate w/ HTTP: http://${DOMAIN}:80/.well-known/acme-challenge/`);
    for (const node of [manager, worker]) await expectPage(node);
  });

  it('restarts on its node as a renewed user, and orders no new certificate', async () => {
    await docker('node update --availability active manager');
    await docker('node update --availability drain worker');
    await eventually(async () =>
      expect(await swarmctl('task why https_traefik.1')).toContain('volume https_certificates is on worker'),
    );
    await swarmctl(`user renew traefik --out ${directory}/traefik`);
    await deploy();
    await docker('node update --availability active worker');
    expect(await converged(manager.docker, 'https_traefik', 1)).toMatchObject([{ Node: 'worker' }]);
    await expectPage(manager);
    expect(pebble.output.match(/Added order/g)).toHaveLength(1);
  });
});

/** Starts an ACME server at `address`, for which every name leads to `node`. Writes pebble.pem and root.pem. */
async function startPebble(lab: Lab, directory: string, address: string, node: string): Promise<Program> {
  const { cert: certificate, key: privateKey } = await makeCertificate(directory, 'pebble', address);
  const listeners = { listenAddress: `${address}:14000`, managementListenAddress: `${address}:15000` };
  const config = { ...listeners, certificate, privateKey, httpPort: 80, tlsPort: 443 };
  await writeFile(`${directory}/pebble.json`, JSON.stringify({ pebble: config }));
  const start = (command: string, flags: string): Program => {
    // By default, pebble sleeps and refuses nonces at random.
    const env = { PEBBLE_VA_NOSLEEP: '1', PEBBLE_WFE_NONCEREJECT: '0' };
    const program = lab.keepKilled(new Program({ name: command, command, args: words(flags), env }));
    program.start();
    return program;
  };
  const onlyNames = '-http01= -https01= -tlsalpn01= -dns01=127.0.0.1:8053 -management=127.0.0.1:8055';
  const names = start(`${PEBBLE}-challtestsrv`, `${onlyNames} -defaultIPv4=${node} -defaultIPv6=`);
  const pebble = start(PEBBLE, `-config ${directory}/pebble.json -dnsserver 127.0.0.1:8053`);
  await names.waitForOutput(/Starting challenge servers/);
  await eventually(async () => {
    await curl(`--cacert ${certificate} --output ${directory}/root.pem https://${address}:15000/roots/0`);
  });
  return pebble;
}

/** Writes the example, and a second file that replaces its images: tests have no registry. */
async function writeStack(directory: string): Promise<void> {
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
      environment: { LEGO_CA_CERTIFICATES: '/pebble.pem' },
      volumes: [...loader, `${TRAEFIK}:/traefik:ro`, `${directory}/pebble.pem:/pebble.pem:ro`],
    },
    whoami: { ...common, entrypoint: words('httpd -f -h /www'), volumes: [`${directory}/cgi-bin:/www/cgi-bin:ro`] },
  };
  await writeFile(`${directory}/images.yml`, JSON.stringify({ version: '3.8', services }));
}

async function curl(flags: string): Promise<string> {
  const { code, stdout, stderr } = await runCommand(
    'curl',
    words(`--silent --show-error --fail --noproxy * --max-time 10 ${flags}`),
  );
  if (code !== 0) throw new Error(stderr);
  return stdout;
}
