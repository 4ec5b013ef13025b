import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';

import { beforeAll, describe, expect, it } from 'vitest';

import { NEVER } from '../../../src/base/index.js';
import { parseSshTarget } from '../../../src/features/machines/client/ssh-target.js';
import { openSsh } from '../../../src/platform/machines/ssh.js';
import { words } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { Laptop } from '../../support/lab/laptop.js';
import { addSwarmd, MACHINES, startMachine, type OurMachine } from '../../support/installation/machines.js';
import { eventually } from '../../support/networks/probes.js';
import { requires } from '../../support/runner/requirements.js';
import { nodeIs } from '../../support/lab/swarm.js';

/** Its registry refuses at once. */
const IMAGE = '127.0.0.1:1/busybox';

requires({ ...MACHINES, newestClients: true, ssh: true })('a laptop', () => {
  describe('with a context for three managers', () => {
    const lab = useLab();
    let m1: OurMachine;
    let m2: OurMachine;
    let m3: OurMachine;
    let laptop: Laptop;

    const shellAt = (host: string) =>
      openSsh(parseSshTarget(host), { mayAsk: false, environment: { PATH: `${laptop.home}:/usr/bin:/bin` } }, NEVER);
    const nodeLs = () => laptop.run('--context prod node ls');

    beforeAll(async () => {
      const network = await lab.network();
      const start = async (name: string) => addSwarmd(lab, await startMachine(lab, network, name));
      [m1, m2, m3] = await Promise.all([start('m1'), start('m2'), start('m3')]);
      await m1.docker.ok(words(`swarm init --advertise-addr ${m1.address}`));
      const token = await m1.docker.ok(words('swarm join-token --quiet manager'));
      for (const { docker, hostname } of [m2, m3]) {
        await docker.ok(words(`swarm join --token ${token} ${m1.address}:2377`));
        await nodeIs(m1.docker, hostname, 'Ready');
      }
      await m1.docker.ok(words(`node update --label-add com.swarmkit.ssh=root@${m2.address} m2`));
      // It needs only a namespace and an engine's socket.
      laptop = await Laptop.start(lab, { ...m3, ...(await network.namespace()) }, m1, { hasRegistry: false });
      await Promise.all([m2, m3].map((one) => laptop.serveSsh(one)));
      await mkdir(laptop.checkout);
    });

    it('runs scripts in spite of a greeting and a RemoteCommand, and names the greeting that breaks a context', async () => {
      await mkdir(`${laptop.home}/.ssh`);
      await writeFile(`${laptop.home}/.ssh/rc`, 'echo Welcome\n');
      await laptop.configureSsh('RemoteCommand tmux');
      await using shell = await shellAt(`root@${m1.address}`);
      const [{ out }, obstacle] = [await shell.run('echo []', {}, NEVER), await shell.contextObstacle(NEVER)];
      const { stderr } = await nodeLs();
      await rm(`${laptop.home}/.ssh/rc`);
      expect([out, obstacle]).toEqual(['[]\n', expect.stringContaining('its login prints "Welcome"')]);
      expect(stderr).toContain('the login prints "Welcome"');
      expect(await nodeLs()).toMatchObject({ code: 0, stderr: '' });
    });

    it('says that a jump host has refused the key', async () => {
      const known = `UserKnownHostsFile ${laptop.home}/known`;
      await laptop.configureSsh(`${known}\nBatchMode yes\nHost hidden\nProxyJump nobody@${m1.address}`);
      await using shell = await shellAt('root@hidden');
      const failure = await shell.run('true', {}, NEVER).catch(String);
      await laptop.configureSsh('');
      expect(failure).toContain(`nobody@${m1.address}: Permission denied`);
    });

    it('trusts no other manager whose host key ssh does not know', async () => {
      await m1.view.run(
        'nft "add table ip t; add chain ip t c { type filter hook input priority 0; tcp dport 22 reject; }"',
      );
      const { code, stderr } = await nodeLs();
      expect([code, stderr.match(/Host key verification failed/g)?.length]).toEqual([1, 2]);
      expect(await readFile(`${laptop.home}/known`, 'utf8')).not.toContain(`${m2.address} `);
    });

    it('takes another manager when its own has lost its link, says so, and deploys through it', async () => {
      await laptop.run(`root@${m3.address} true`, `${laptop.home}/ssh`);
      await m1.view.run('ip link set eth0 down');
      await eventually(() => m3.docker.ok(words('node ls')).then(() => undefined));
      const startMs = Date.now();
      const listed = await nodeLs();
      console.info({ tookMs: Date.now() - startMs });
      expect(listed).toMatchObject({ code: 0, stdout: expect.stringContaining('m2') });
      expect(listed.stderr).toContain(
        `${m1.address} did not answer as a manager in time, so the manager ${m3.address} is used`,
      );
      await m3.engine.ok(['tag', 'busybox', IMAGE]);
      const deploy = { placement: { constraints: ['node.hostname==m3'] }, update_config: { monitor: '1ms' } };
      const web = { image: IMAGE, command: ['sleep', '999'], stop_signal: 'SIGKILL', deploy };
      await writeFile(`${laptop.checkout}/compose.yaml`, JSON.stringify({ services: { web } }));
      const { code, stderr } = await laptop.run('--context prod stack deploy shop --yes');
      expect(code, stderr).toBe(0);
    });

    it('sends nothing to a remembered machine that is in another swarm by now', async () => {
      await m3.docker.ok(words('swarm leave --force'));
      await m3.docker.ok(words(`swarm init --advertise-addr ${m3.address}`));
      const { code, stderr } = await nodeLs();
      expect([code, stderr]).toEqual([1, expect.stringContaining(`${m3.address} (it is no longer the same node)`)]);
    });
  });
});
