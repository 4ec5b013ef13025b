import { writeFile } from 'node:fs/promises';

import { beforeAll, expect } from 'vitest';

import { espProbe } from '../../../src/platform/network/esp-support.js';
import { runCommand, words, type DockerCli } from '../../support/engines/docker-cli.js';
import { startEngines } from '../../support/engines/engines.js';
import { STEP_TIMEOUT_MS, useSteps } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { swarmctl, swarmctlInside } from '../../support/lab/swarmctl.js';
import { SWARMD, type Swarmd } from '../../support/lab/swarmd.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { shell } from '../../support/traffic/shell.js';

/** They exist only on the bridge between the namespaces, which have no route to the outside. */
const PUBLIC = { ours: '100.128.0.1', stock: '100.128.0.2' };

requires({ root: true, dockerd: true, netns: true, cli: true })('nodes with public addresses', () => {
  const lab = useLab();
  const step = useSteps();
  let swarmd: Swarmd;
  let ours: DockerCli;
  let stock: DockerCli;
  let privateAddress = '';
  let namespaceName = '';

  const ingressOptions = () => ours.ok(words('network inspect ingress --format {{.Options}}'));
  async function joinStock(): Promise<string> {
    const token = await ours.ok(words('swarm join-token --quiet worker'));
    const { stdout, stderr } = await stock.run(words(`swarm join --token ${token} ${PUBLIC.ours}:2377`), HEAVY);
    return stdout + stderr;
  }

  beforeAll(async () => {
    for (const { name, namespace, dockerd, docker } of await startEngines(lab, await lab.network(), [
      'ours',
      'stock',
    ])) {
      const address = name === 'ours' ? PUBLIC.ours : PUBLIC.stock;
      await shell('ip -n "$name" address add "$address/24" dev eth0', { name: namespace.name, address });
      if (name === 'stock') {
        stock = docker;
        continue;
      }
      const args = ['--engine-addr', `unix://${dockerd.socketPath}`];
      swarmd = lab.swarmd(name, { executor: 'docker', netns: namespace.name, args });
      await swarmd.start();
      ours = lab.cli(installedClis()[0]?.path ?? '', swarmd);
      privateAddress = namespace.address;
      namespaceName = namespace.name;
    }
  }, STEP_TIMEOUT_MS);

  step('create a swarm that encrypts, or none if the kernel cannot', async () => {
    const [program = '', ...args] = espProbe(4);
    const hasEsp = (await runCommand(program, args)).code === 0;
    const { stderr } = await ours.run(words(`swarm init --advertise-addr ${PUBLIC.ours}`), HEAVY);
    if (hasEsp) {
      expect(await ingressOptions()).toContain('encrypted');
      await ours.ok(words('swarm leave --force'), HEAVY);
    } else expect(stderr).toContain('start swarmd with --no-encrypt');
    expect(await ours.ok(words('info --format {{.Swarm.LocalNodeState}}'))).toBe('inactive');
  });

  step('take the place of a private address only on purpose, by set-address or a restore', async () => {
    const directory = lab.makeDirectory();
    const run = (line: string) =>
      runCommand('nsenter', [`--net=/run/netns/${namespaceName}`, SWARMD, ...words(line)], HEAVY);
    await ours.ok(words(`swarm init --advertise-addr ${privateAddress}`), HEAVY);
    await writeFile(`${directory}/key`, 'a key of some length');
    const backup = `${directory}/backup --key-file ${directory}/key`;
    await swarmctl(swarmd, words(`cluster backup ${backup}`));

    const restore = `restore ${backup} --state-dir ${directory}/state --advertise-addr ${PUBLIC.ours}`;
    const move = `set-address --state-dir ${swarmd.stateDir} --advertise-addr ${PUBLIC.ours}`;
    for (const line of [`${restore} --dry-run`, restore, move]) {
      const refusal = { code: 1, stderr: expect.stringContaining(`would cross the public address ${PUBLIC.ours}`) };
      expect.soft(await run(line), line).toMatchObject(refusal);
    }
    expect(await ours.ok(words('info --format {{.Swarm.NodeAddr}}'))).toBe(privateAddress);
    for (const line of [`${restore} --no-encrypt`, `${move} --public`])
      expect(await run(line), line).toMatchObject({ code: 0 });
    expect(await ours.ok(words('info --format {{.Swarm.NodeAddr}}'))).toBe(PUBLIC.ours);
    await ours.ok(words('swarm leave --force'), HEAVY);
  });

  step('join an unencrypted swarm only once that is chosen, even with stock Docker', async () => {
    await ours.ok(words(`swarm init --advertise-addr ${privateAddress}`), HEAVY);
    expect(await joinStock()).toContain(`would cross the public address ${PUBLIC.stock} in clear text`);
    await swarmctlInside(['--socket', swarmd.controlSocket, ...words('cluster update --network-opt-rm encrypted')]);
    expect(await joinStock()).toContain('joined a swarm as a worker');
    await Promise.all([stock, ours].map((docker) => docker.ok(words('swarm leave --force'), HEAVY)));
  });

  step('create and join a swarm whose encryption is declined', async () => {
    const request = { ListenAddr: '0.0.0.0', AdvertiseAddr: PUBLIC.ours, Encrypt: false };
    await swarmd.engine.json('POST', '/swarm/init', { body: request });
    expect(await ingressOptions()).not.toContain('encrypted');
    expect(await joinStock()).toContain('joined a swarm as a worker');
  });
});
