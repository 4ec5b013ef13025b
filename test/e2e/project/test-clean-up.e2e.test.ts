import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, statSync } from 'node:fs';

import { expect, it } from 'vitest';

import { DOCKERD, engineMajor, engineVersion, versionOf } from '../../support/engines/engine-programs.js';
import { copyWithFixedAddress, quickToStart } from '../../support/runner/fixed-address.js';
import { freePort } from '../../support/lab/free-port.js';
import { Lab, useLab } from '../../support/lab/lab.js';
import { Program } from '../../support/lab/program.js';
import { CLIS, everyCli, installedClis, missing, requires } from '../../support/runner/requirements.js';
import { abandonedRuns, claim, isClean, remainsOf, runDirectory } from '../../support/runner/scratch.js';
import { HOST_NETWORK_ONLY } from '../../support/lab/test-swarm.js';
import { waitFor } from '../../support/lab/wait.js';

/**
 * Starts a daemon with one task, which is a process of this machine. Then it kills the daemon, but the task continues.
 */
async function runTaskOfKilledDaemon(lab: Lab): Promise<void> {
  const daemon = lab.swarmd('daemon');
  await daemon.start();
  const addr = `127.0.0.1:${await freePort()}`;
  await daemon.engine.json('POST', '/swarm/init', { body: { ListenAddr: addr, AdvertiseAddr: addr, Spec: {} } });
  const body = { TaskTemplate: { ContainerSpec: { Image: 'none', Command: ['sleep', '1234'] } } };
  await daemon.engine.json('POST', '/services/create', { body });
  await waitFor('the task to run', async () => {
    const [task] = await daemon.engine.json<readonly { Status: { State: string } }[]>('GET', '/tasks');
    return task?.Status.State === 'running';
  });
  await daemon.kill();
}

requires({ root: true, dockerd: true, netns: true, cli: true })('the test harness', () => {
  const [cli] = installedClis();

  it('removes everything that it started, however a test ends', async () => {
    const lab = new Lab();
    try {
      const network = await lab.network();
      const { name } = await network.namespace();
      const dockerd = await lab.dockerd('engine', { netns: name });
      const docker = lab.cli(cli?.path ?? '', dockerd);
      await docker.ok(['run', '--detach', '--network', 'none', 'busybox', 'sleep', '1000']);
      await runTaskOfKilledDaemon(lab);
      const orphaned = new Program({
        name: 'orphan',
        command: 'sh',
        args: ['-c', `setsid sleep 1000 & : ${lab.directory}/`],
        cwd: lab.directory,
      });
      orphaned.start();
      await orphaned.end();
      // A killed engine leaves containers, shims, mounts and control groups behind.
      await dockerd.kill();
      const programs = (): readonly string[] =>
        remainsOf(lab.directory).processes.map(({ command }) => command.split(' ', 2).join(' '));
      await waitFor('what is left to be found', () => {
        expect(programs()).toEqual(
          expect.arrayContaining(['sleep 1000', '/usr/bin/sleep 1234', expect.stringContaining('containerd-shim')]),
        );
        return true;
      });
      const remains = remainsOf(lab.directory);
      for (const list of [remains.namespaces, remains.links, remains.mounts, remains.cgroups]) {
        expect(list).not.toHaveLength(0);
      }
    } finally {
      await lab.dispose();
    }
    expect(isClean(remainsOf(lab.directory)), JSON.stringify(remainsOf(lab.directory))).toBe(true);
    expect(existsSync(lab.directory)).toBe(false);
  });

  it('removes a namespace that a process keeps making, as the network process does', async () => {
    const lab = new Lab();
    const { name } = await (await lab.network()).namespace();
    const space = `swarm-${statSync(`/run/netns/${name}`).ino}-kept`;
    try {
      const script = `while :; do [ -e /run/netns/${space} ] || ip netns add ${space}; done`;
      new Program({ name: 'keeper', command: 'sh', args: ['-c', script], cwd: lab.directory }).start();
      await waitFor('the namespace', () => existsSync(`/run/netns/${space}`));
    } finally {
      await lab.dispose();
    }
    expect(existsSync(`/run/netns/${space}`)).toBe(false);
  });

  it('runs copies of the Docker programs that start faster and are otherwise the same', () => {
    const version = (path: string): string => execFileSync(path, ['--version'], { encoding: 'utf8' });
    for (const path of [DOCKERD, ...CLIS].filter((program) => existsSync(program))) {
      expect(version(quickToStart(path))).toBe(version(path));
    }
    if (process.arch === 'x64') expect(quickToStart(DOCKERD)).not.toBe(DOCKERD);
  });

  it('reports missing requirements', () => {
    expect(missing({ root: true, dockerd: true, netns: true, cli: true })).toEqual([]);
  });
});

requires({ cli29: true })('the clients of the tests', () => {
  it('include CLI 29, which also runs after the preparation for a quick start', () => {
    const { path = '' } = everyCli().find(({ version }) => version.startsWith('29.')) ?? {};
    copyWithFixedAddress(path);
    expect(versionOf(quickToStart(path))).toMatch(/^29\./);
  });
});

// In CI, this requirement makes a failure of the fallback to the machine's engine.
requires({ root: true, dockerd: true, newestEngine: true })('the engine of the tests', () => {
  const lab = useLab(HOST_NETWORK_ONLY);

  it('is Engine 28 or later, with its own containerd', async () => {
    type Version = { readonly Components: readonly { readonly Name: string; readonly Version: string }[] };
    const { engine } = await lab.dockerd('engine');
    const { Components } = await engine.json<Version>('GET', '/version');
    expect(Object.fromEntries(Components.map(({ Name, Version }) => [Name, Version]))).toMatchObject({
      Engine: expect.stringContaining(engineVersion()),
      containerd: expect.stringMatching(/^v?[2-9]\./),
    });
    expect(engineMajor()).toBeGreaterThanOrEqual(28);
  });
});

it('a run counts as abandoned only when the process that has claimed it is gone', () => {
  const parent = mkdtempSync(`${runDirectory()}/runs-`);
  for (const name of ['living', 'killed', 'starting']) mkdirSync(`${parent}/swk-${name}`);
  claim(`${parent}/swk-living`);
  const script = '(await import(process.argv[1])).claim(process.argv[2])';
  const scratch = new URL('../../support/runner/scratch.ts', import.meta.url).href;
  execFileSync(process.execPath, ['--eval', script, scratch, `${parent}/swk-killed`]);
  expect(abandonedRuns(parent)).toEqual([`${parent}/swk-killed`]);
});
