import { writeFileSync } from 'node:fs';

import { beforeAll, expect, it } from 'vitest';

import type { DockerCli } from '../../support/engines/docker-cli.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { freePort } from '../../support/lab/free-port.js';
import { useLab } from '../../support/lab/lab.js';
import { createPlugins, MOUNT_PRIVILEGE, SECRET_KEEPER } from '../../support/engines/managed-plugin.js';
import { Program } from '../../support/lab/program.js';
import { installedClis, REGISTRY, requires } from '../../support/runner/requirements.js';
import type { Swarmd } from '../../support/lab/swarmd.js';
import { HEAVY } from '../../support/runner/time-limits.js';
import { waitFor } from '../../support/lab/wait.js';

/** Fields of `docker plugin inspect`. */
interface PluginJson {
  readonly Enabled: boolean;
  readonly PluginReference: string;
  readonly Settings: { readonly Env: readonly string[] };
}

const NETWORK = { name: 'network', description: 'permissions to access a network', value: ['host'] };

requires({ root: true, dockerd: true, cli: true, registry: true })('services of plugins', () => {
  const lab = useLab();
  let ours: Swarmd;
  let docker: DockerCli;
  let engine: DockerCli;
  let bare: Dockerd;
  let registry: string;

  beforeAll(async () => {
    registry = `127.0.0.1:${await freePort()}`;
    const directory = lab.makeDirectory('registry');
    const config = { version: 0.1, storage: { filesystem: { rootdirectory: directory } }, http: { addr: registry } };
    writeFileSync(`${directory}/config.yml`, JSON.stringify(config));
    const args = ['serve', `${directory}/config.yml`];
    lab.keep(new Program({ name: 'registry', command: REGISTRY, args })).start();
    bare = await lab.dockerd('bare', { args: ['--storage-driver', 'vfs'] });
    const cliPath = installedClis()[0]?.path ?? '';
    engine = lab.cli(cliPath, bare);
    const plugin = {
      ...SECRET_KEEPER,
      network: { type: 'host' },
      env: [{ name: 'MOOD', settable: ['value'], value: 'calm' }],
    };
    const names = ['v1', 'v2'].map((tag) => `${registry}/keeper:${tag}`);
    await createPlugins(lab, engine, Object.fromEntries(names.map((name) => [name, plugin])));
    for (const name of names) {
      await engine.ok(['plugin', 'push', name], { timeoutMs: 120_000 });
      await engine.ok(['plugin', 'rm', name]);
    }
    ours = lab.swarmd('ours', { executor: 'docker', args: ['--engine-addr', `unix://${bare.socketPath}`] });
    await ours.start();
    docker = lab.cli(cliPath, ours);
    await docker.ok(['swarm', 'init', ...(await lab.initFlags())]);
  });

  const spec = (name: string, tag: string, more: object = {}): object => ({
    Name: name,
    TaskTemplate: {
      Runtime: 'plugin',
      PluginSpec: {
        name,
        remote: `${registry}/keeper:${tag}`,
        privileges: [NETWORK, MOUNT_PRIVILEGE],
        env: ['MOOD=glad'],
        ...more,
      },
      RestartPolicy: { Condition: 'none' },
    },
  });
  const create = async (body: object): Promise<string> =>
    (await ours.engine.json<{ ID: string }>('POST', '/v1.41/services/create', { body })).ID;
  const plugin = async (name: string): Promise<PluginJson | undefined> => {
    const { status, text } = await bare.engine.request('GET', `/plugins/${name}/json`);
    return status === 200 ? (JSON.parse(text) as PluginJson) : undefined;
  };

  /** The first task of a service. The CLI only lists tasks with containers. */
  const task = async (service: string): Promise<{ readonly State: string; readonly Err?: string }> => {
    const filters = encodeURIComponent(JSON.stringify({ service: [service], runtime: ['plugin'] }));
    const [first] = await ours.engine.json<{ Status: { State: string; Err?: string } }[]>(
      'GET',
      `/v1.41/tasks?filters=${filters}`,
    );
    return first?.Status ?? { State: '' };
  };

  it('install, upgrade, disable and remove a plugin on each engine', async () => {
    const id = await create(spec('mine', 'v1'));
    await waitFor('the plugin to be enabled', async () => (await plugin('mine'))?.Enabled);
    expect(await plugin('mine')).toMatchObject({
      PluginReference: `${registry}/keeper:v1`,
      Settings: { Env: ['MOOD=glad'] },
    });
    const update = async (body: object): Promise<void> => {
      const { Version } = await ours.engine.json<{ Version: { Index: number } }>('GET', `/v1.41/services/${id}`);
      await ours.engine.json('POST', `/v1.41/services/${id}/update?version=${Version.Index}`, { body });
    };
    await update(spec('mine', 'v2'));
    await waitFor(
      'the other version to be enabled',
      async () => {
        const present = await plugin('mine');
        return present?.PluginReference === `${registry}/keeper:v2` && present.Enabled;
      },
      HEAVY,
    );
    await update(spec('mine', 'v2', { disabled: true }));
    await waitFor('the plugin to be disabled', async () => (await plugin('mine'))?.Enabled === false);
    expect(await ours.engine.json('GET', `/v1.41/services/${id}`)).toMatchObject({
      Spec: { ...spec('mine', 'v2', { disabled: true }), Mode: { Global: {} } },
    });
    await docker.ok(['service', 'rm', 'mine']);
    await waitFor('the plugin to be gone', async () => (await plugin('mine')) === undefined);
  });

  it('do not change plugins of others, and fail if somebody disables theirs', async () => {
    const install = ['plugin', 'install', '--grant-all-permissions', '--alias', 'own', `${registry}/keeper:v1`];
    await engine.ok(install, { timeoutMs: 120_000 });
    await create(spec('own', 'v1'));
    const failed = (name: string, reason: string) =>
      waitFor(`a task of ${name} to fail`, async () => (await task(name)).Err?.includes(reason));
    await failed('own', 'plugin already exists: own');
    await docker.ok(['service', 'rm', 'own']);
    await create(spec('theirs', 'v1'));
    await waitFor('the plugin to be enabled', async () => (await plugin('theirs'))?.Enabled);
    await waitFor('its task', async () => (await task('theirs')).State === 'running');
    await engine.ok(['plugin', 'disable', 'theirs']);
    await failed('theirs', 'plugin disabled');
    await docker.ok(['service', 'rm', 'theirs']);
    await waitFor('the plugin to be gone', async () => (await plugin('theirs')) === undefined);
    expect(await plugin('own')).toMatchObject({ Enabled: true });
    await engine.ok(['plugin', 'rm', '--force', 'own']);
  });
});
