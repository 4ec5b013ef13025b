import { existsSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { afterAll, beforeAll, expect, it } from 'vitest';

import { CsiPlugin } from '../../support/engines/csi-plugin.js';
import { runCommand, type DockerCli } from '../../support/engines/docker-cli.js';
import { useLab } from '../../support/lab/lab.js';
import { HOSTPATH, installPlugins, SECRET_KEEPER } from '../../support/engines/managed-plugin.js';
import { requires, volumeCli } from '../../support/runner/requirements.js';
import { BRISK, converged } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

const SWARMCTL = fileURLToPath(new URL('../../../bin/swarmctl', import.meta.url));
const CLI = volumeCli()?.path ?? '';
/** Time to detect a plugin: the search runs every 20 seconds. */
const NOTICED = { timeoutMs: 60_000 };
const STAY = 'exec sleep 1000';

requires({ root: true, dockerd: true, volumeCli: true })('plugins, where tasks are containers', () => {
  const lab = useLab();
  let docker: DockerCli;
  let engine: DockerCli;
  let root: string;
  let controlSocket: string;

  beforeAll(async () => {
    const bare = await lab.dockerd('bare', { args: ['--storage-driver', 'vfs'] });
    engine = lab.cli(CLI, bare);
    root = lab.makeDirectory('root');
    const plugin = new CsiPlugin(lab, 'm', root, true);
    await plugin.start();
    const args = ['--engine-addr', `unix://${bare.socketPath}`, ...plugin.flags];
    const manager = lab.swarmd('m', { executor: 'docker', args });
    await manager.start();
    controlSocket = manager.controlSocket;
    // The engine's API version is older than cluster volumes. Without this setting, the CLI would not support them.
    docker = lab.cli(CLI, manager, { DOCKER_API_VERSION: '1.42' });
    await docker.ok(['swarm', 'init', ...(await lab.initFlags())]);
  });
  afterAll(async () => {
    await engine?.run(['plugin', 'rm', '--force', 'managed', 'keeper']);
  });

  const create = async (name: string, driver: string, flags: readonly string[] = []): Promise<void> => {
    await docker.ok(['volume', 'create', '--driver', driver, '--type', 'mount', ...flags, name]);
    await made(name);
  };
  const made = (name: string) =>
    waitFor(`volume ${name} to be made`, async () => (await inspect(name, 'Info')).includes('VolumeID'), NOTICED);
  const swarmctl = async (...args: readonly string[]): Promise<void> => {
    expect(await runCommand(SWARMCTL, ['-s', controlSocket, ...args])).toMatchObject({ code: 0, stderr: '' });
  };
  const inspect = (name: string, part: string): Promise<string> =>
    docker.ok(['volume', 'inspect', '--format', `{{json .ClusterVolume.${part}}}`, name]);
  const start = async (name: string, mount: string, script: string): Promise<void> => {
    const flags = ['--detach', '--no-resolve-image', '--name', name, ...BRISK, '--mount', `type=cluster,${mount}`];
    await docker.ok(['service', 'create', ...flags, 'busybox', 'sh', '-c', script]);
    await converged(docker, name, 1);
  };
  const remove = async (service: string, volume: string): Promise<void> => {
    await docker.ok(['service', 'rm', service]);
    await waitFor('the volume to be free', async () => (await inspect(volume, 'PublishStatus')) === 'null');
  };
  const logged = (service: string, text: string) =>
    waitFor(`${service} to say ${text}`, async () => (await docker.ok(['service', 'logs', '--raw', service])) === text);

  it('mount volumes, which keep their data for the next container', async () => {
    await create('files', 'hostpath');
    await start('writer', 'source=files,target=/data', `echo kept > /data/line; ${STAY}`);
    await waitFor('the line', () => existsSync(`${root}/vol-files/line`));
    await remove('writer', 'files');
    const script = `cat /data/line; echo no > /data/line 2> /dev/null || echo refused; ${STAY}`;
    await start('reader', 'source=files,target=/data,readonly', script);
    await logged('reader', 'kept\nrefused');
    await remove('reader', 'files');
    expect(readFileSync(`${root}/vol-files/line`, 'utf8')).toBe('kept\n');
  });

  it('provide block volumes as devices', async () => {
    await swarmctl('volume', 'create', 'disk', '--driver', 'hostpath', '--type', 'block');
    await made('disk');
    const write = `test -b /dev/disk && printf block | busybox dd of=/dev/disk conv=fsync; ${STAY}`;
    const command = ['--image', 'busybox', '--command', 'sh', '--command=-c', '--command', write];
    await swarmctl(
      'service',
      'create',
      '--detach',
      '--name',
      'raw',
      '--stop-grace-period',
      '1s',
      ...command,
      '--cluster-volume',
      'disk:/dev/disk',
    );
    await converged(docker, 'raw', 1);
    const begins = (): string => readFileSync(`${root}/vol-disk/disk`).subarray(0, 5).toString();
    await waitFor('the bytes', () => begins() === 'block');
    await remove('raw', 'disk');
    const script = `busybox head -c 5 /dev/disk; echo; printf other 2> /dev/null > /dev/disk || echo refused; ${STAY}`;
    await start('peek', 'source=disk,target=/dev/disk,readonly', script);
    await logged('peek', 'block\nrefused');
    await remove('peek', 'disk');
    expect(begins()).toBe('block');
  });

  it('may be managed by the engine, and installed later', async () => {
    await installPlugins(lab, engine, { managed: HOSTPATH, keeper: SECRET_KEEPER });
    await create('own', 'managed', ['--scope', 'multi', '--sharing', 'all']);
    await start('first', 'source=own,target=/data', `echo kept > /data/line; echo written; ${STAY}`);
    await logged('first', 'written');
    // The plugin's mounts disappear with it, and the swarm is not informed.
    await engine.ok(['plugin', 'disable', '--force', 'managed']);
    await engine.ok(['plugin', 'enable', 'managed']);
    await start('second', 'source=own,target=/data', `cat /data/line; ${STAY}`);
    await logged('second', 'kept');
    await docker.ok(['service', 'rm', 'first']);
    await remove('second', 'own');
    await docker.ok(['volume', 'rm', 'own']);
    await waitFor('the volume to be gone', async () => (await docker.run(['volume', 'inspect', 'own'])).code === 1);
  });

  it('managed by the engine can provide secrets', async () => {
    await docker.ok(['secret', 'create', '--driver', 'keeper', 'kept']);
    const flags = ['--detach', '--no-resolve-image', '--name', 'user', ...BRISK, '--secret', 'kept'];
    await docker.ok(['service', 'create', ...flags, 'busybox', 'sh', '-c', `cat /run/secrets/kept; echo; ${STAY}`]);
    await converged(docker, 'user', 1);
    await logged('user', 'from /SecretProvider.GetSecret');
  });
});
