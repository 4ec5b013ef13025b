import { isDeepStrictEqual } from 'node:util';

import { beforeAll, describe, expect, it } from 'vitest';

import type { DockerCli } from '../../support/engines/docker-cli.js';
import { NO_FIREWALL } from '../../support/engines/dockerd.js';
import type { EngineClient } from '../../support/engines/engine-client.js';
import { engineMajor } from '../../support/engines/engine-programs.js';
import { startEngines, type PlacedEngine } from '../../support/engines/engines.js';
import { useLab } from '../../support/lab/lab.js';
import { installedClis, requires } from '../../support/runner/requirements.js';
import { FIELD_DEFINITIONS, type FieldDefinition } from '../../support/engine-api/service-field-definitions.js';
import { nodeIs } from '../../support/lab/swarm.js';
import { waitFor } from '../../support/lab/wait.js';

/** A manager with the engine that runs its containers. */
interface Side {
  readonly name: string;
  readonly manager: EngineClient;
  readonly engine: EngineClient;
  readonly engineCli: DockerCli;
  readonly node: string;
  readonly values: Map<string, string>;
}

type Json = Record<string, unknown>;
interface TaskJson {
  readonly ID: string;
  readonly Status: {
    readonly State: string;
    readonly Err?: string;
    readonly ContainerStatus?: { ContainerID: string };
  };
  readonly DesiredState: string;
}

requires({ root: true, dockerd: true, netns: true, cli: true })('every field of a service', () => {
  const lab = useLab(NO_FIREWALL);
  const sides: Side[] = [];
  const cliPath = installedClis()[0]?.path ?? '';
  const RESOURCES = ['--node-generic-resource', 'gpu=g1', '--node-generic-resource', 'gpu=g2'];

  beforeAll(async () => {
    const network = await lab.network();
    const args = [...RESOURCES, '--node-generic-resource', 'ssd=3', '--storage-driver', 'vfs'];
    const [stock, worker, bare] = await startEngines(lab, network, ['stock', 'worker', 'bare'], () => args);
    await stock.docker.ok(['swarm', 'init', '--advertise-addr', stock.namespace.address]);
    const ours = lab.swarmd('ours', {
      executor: 'docker',
      args: ['--engine-addr', `unix://${bare.dockerd.socketPath}`],
    });
    await ours.start();
    const docker = lab.cli(cliPath, ours);
    const flags = await lab.initFlags(network.address);
    await docker.ok(['swarm', 'init', ...flags]);
    const token = await docker.ok(['swarm', 'join-token', '--quiet', 'worker']);
    await worker.docker.ok(['swarm', 'join', '--token', token, flags.at(-1) ?? '']);
    await nodeIs(docker, 'worker', 'Ready');
    const side = (name: string, manager: EngineClient, held: PlacedEngine, node: string): Side => ({
      name,
      manager,
      engine: held.dockerd.engine,
      engineCli: held.docker,
      node,
      values: new Map([['node', node]]),
    });
    sides.push(
      side('stock', stock.dockerd.engine, stock, 'stock'),
      side('stock worker', ours.engine, worker, 'worker'),
      side('docker executor', ours.engine, bare, 'ours'),
    );
    for (const manager of [stock.dockerd.engine, ours.engine]) {
      const made: Record<string, string> = {
        secret: await create(manager, 'secrets', { Name: 'sec', Data: base64('secret-{{env "WHO"}}'), ...GOLANG }),
        config: await create(manager, 'configs', {
          Name: 'cfg',
          Data: base64('{{.Service.Name}} {{.Task.Slot}} {{env "WHO"}} {{secret "plain"}}'),
          ...GOLANG,
        }),
        other: await create(manager, 'secrets', { Name: 'other', Data: base64('{{not a template') }),
        bytes: await create(manager, 'configs', { Name: 'bytes', Data: base64('\u0000\u00ff') }),
      };
      for (const { manager: own, values } of sides) {
        if (own === manager) for (const [name, id] of Object.entries(made)) values.set(name, id);
      }
    }
  });

  it('reaches the container even if it is newer than the engine, and survives an older CLI', async () => {
    const side = sides[2] as Side;
    const body = {
      Name: 'newer',
      TaskTemplate: {
        ContainerSpec: {
          Image: 'busybox:latest',
          Command: ['sleep', '1000'],
          OomScoreAdj: 123,
          Privileges: {
            NoNewPrivileges: true,
            Seccomp: { Mode: 'custom', Profile: base64('{"defaultAction":"SCMP_ACT_ALLOW"}') },
            AppArmor: { Mode: 'disabled' },
          },
          Healthcheck: { Test: ['CMD', 'true'], Interval: 1_000_000_000, StartInterval: 2_000_000_000 },
          Mounts: [
            // The order in which the CLI sorts them.
            { Type: 'tmpfs', Target: '/t', TmpfsOptions: { SizeBytes: 65_536 } },
            { Type: 'bind', Source: '/etc', Target: '/e', BindOptions: { CreateMountpoint: true } },
          ],
        },
        Resources: { Limits: { MemoryBytes: 33_554_432 }, SwapBytes: 1_048_576 },
        Placement: { Constraints: [`node.hostname==${side.node}`] },
      },
    };
    const { ID: id } = await side.manager.json<{ ID: string }>('POST', '/v1.51/services/create', { body });
    const definition: FieldDefinition = { name: 'newer', ends: 'running', container: {} };
    const task = await waitFor('the task', () => settledTask(side.manager, id, definition));
    const container = task.Status.ContainerStatus?.ContainerID ?? '';
    const inspected = await side.engine.json<Record<string, Json>>('GET', `/v1.41/containers/${container}/json`);
    expect(inspected['HostConfig']).toMatchObject({
      OomScoreAdj: 123,
      SecurityOpt: ['seccomp={"defaultAction":"SCMP_ACT_ALLOW"}', 'apparmor=unconfined', 'no-new-privileges=true'],
      MemorySwap: 34_603_008,
    });
    const spec = async (): Promise<Json> =>
      (await side.manager.json<{ Spec: Json }>('GET', `/v1.51/services/${id}`)).Spec;
    const before = await spec();
    for (const { path, version } of installedClis()) {
      await lab.cli(path, side.manager).ok(['service', 'update', '--detach', '--label-add', `by=${version}`, 'newer']);
      expect(await spec()).toEqual({ ...before, Labels: { by: version } });
    }
    await side.manager.json('DELETE', `/v1.41/services/${id}`);
  });

  describe.each(FIELD_DEFINITIONS)('$name', (definition) => {
    it('has the same effect as on a stock engine', async () => {
      const found = await Promise.all(sides.map((side) => observe(side, definition)));
      const [stock, ...others] = found;
      const differing = others.flatMap((own, at) =>
        differences(stock, own).map((line) => `${sides[at + 1]?.name}: ${line}`),
      );
      expect(differing.join('\n')).toBe('');
    });
  });
});

const GOLANG = { Templating: { Name: 'golang' } };

function base64(text: string): string {
  return Buffer.from(text).toString('base64');
}

async function create(manager: EngineClient, kind: string, body: Json): Promise<string> {
  return (await manager.json<{ ID: string }>('POST', `/v1.41/${kind}/create`, { body })).ID;
}

/** Runs the service on one side, and returns everything that is visible of it. */
async function observe(side: Side, definition: FieldDefinition): Promise<Json> {
  const { name, hasNetwork = false } = definition;
  const full = `${name}-${side.node}`;
  const text = JSON.stringify({
    Name: full,
    ...definition.service,
    TaskTemplate: {
      ...(hasNetwork ? {} : { Networks: [{ Target: 'host' }] }),
      // On the network of the machine, the default is the machine's hostname.
      ContainerSpec: { Image: 'busybox', ...(hasNetwork ? {} : { Hostname: 'own' }), ...definition.container },
      Placement: { Constraints: [`node.hostname==${side.node}`] },
      RestartPolicy: { Condition: 'none' },
      ...definition.task,
    },
  });
  const body = text.replace(/\$([a-z]+)/g, (whole, key: string) => side.values.get(key) ?? whole);
  const id = await create(side.manager, 'services', JSON.parse(body) as Json);
  try {
    const task = await waitFor(`a task of ${full}`, () => settledTask(side.manager, id, definition), {
      timeoutMs: 45_000,
    });
    const service = await side.manager.json<Json>('GET', `/v1.41/services/${id}`);
    const inspected = await side.manager.json<Json>('GET', `/v1.41/tasks/${task.ID}`);
    const containerId = task.Status.ContainerStatus?.ContainerID ?? '';
    const container =
      containerId === '' || definition.ends === 'rejected'
        ? {}
        : await side.engine.json<Json>('GET', `/v1.41/containers/${containerId}/json`);
    const seen = {
      service: { Spec: service['Spec'], Endpoint: service['Endpoint'] },
      task: {
        Spec: inspected['Spec'],
        State: task.Status.State,
        Err: withoutPullFailure(task, side),
        Ports: distinct(((inspected['Status'] as Json)['PortStatus'] as { Ports?: Json[] }).Ports ?? []),
        Resources: inspected['GenericResources'],
      },
      container: ofContainer(container),
      look: definition.look === undefined ? '' : await look(side, containerId, definition.look),
    };
    return normalized(seen, side) as Json;
  } finally {
    await side.manager.json('DELETE', `/v1.41/services/${id}`);
  }
}

async function settledTask(
  manager: EngineClient,
  service: string,
  { ends }: FieldDefinition,
): Promise<TaskJson | undefined> {
  const filters = encodeURIComponent(JSON.stringify({ service: [service] }));
  const [task] = await manager.json<TaskJson[]>('GET', `/v1.41/tasks?filters=${filters}`);
  if (task?.Status.State === ends) return task;
  if (['rejected', 'failed', 'complete'].includes(task?.Status.State ?? '')) return task;
  throw new Error(JSON.stringify(task?.Status));
}

async function look(side: Side, container: string, script: string): Promise<string> {
  const { stdout, stderr } = await side.engineCli.run(['exec', container, 'sh', '-c', script]);
  return `${stdout}${stderr}`;
}

function ofContainer(container: Json): Json {
  if (container['Id'] === undefined) return {};
  const { Config, HostConfig, Mounts, Name } = container as Record<string, Json>;
  const env = Config?.['Env'] as string[] | null;
  const mounts = (HostConfig?.['Mounts'] as Json[] | undefined)?.filter((mount) => !isPayload(mount));
  return {
    // Environment variables for resources have no defined order.
    // A stock agent does not tell the engine the grace period.
    Config: { ...Config, StopTimeout: undefined, Env: env === null ? null : distinct(env) },
    HostConfig: { ...HostConfig, Mounts: mounts?.length === 0 ? undefined : mounts },
    Mounts: distinct((Mounts as unknown as Json[]).filter((mount) => !isPayload(mount))),
    Name,
  };
}

/** A known difference: our executor also says why it could not pull a missing image. */
function withoutPullFailure({ Status: { Err } }: TaskJson, { node }: Side): string | undefined {
  if (node !== 'ours' || Err?.startsWith('No such image') !== true) return Err;
  const [text, reason] = Err.split(': the pull failed: ');
  expect(reason).toContain('nothing.invalid');
  return text;
}

/** A known difference: we show this field as Engine 28 does, and engines before 25 lack it. */
function withoutNewerDefault(key: string, value: unknown): unknown {
  return key === 'NoNewPrivileges' && value === false && engineMajor() < 25 ? undefined : value;
}

/** A known difference: our executor uses bind mounts for secrets and configs. */
function isPayload({ Source }: Json): boolean {
  return String(Source).includes('/swarmkit-ts/docker/');
}

/** Sorts items and removes duplicates. Docker reports a port once for each address family, ours only once. */
function distinct(items: readonly unknown[]): readonly unknown[] {
  const keyed = items.map((item) => {
    const key = isObject(item) && 'Destination' in item ? item['Destination'] : item;
    return [JSON.stringify(key), item] as const;
  });
  return [...new Map(keyed)].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, item]) => item);
}

/** Replaces ids, node names and engine paths, so that the sides are comparable. */
function normalized(value: unknown, side: Side): unknown {
  const text = JSON.stringify(value, withoutNewerDefault)
    .replaceAll(new RegExp(`([a-z-]+)-${side.node}\\b`, 'g'), '$1-<node>')
    .replaceAll(new RegExp(`\\b${side.node}\\b`, 'g'), '<node>')
    .replaceAll(/(?<![A-Za-z0-9])[0-9a-f]{64}(?![A-Za-z0-9])/g, '<hash>')
    .replaceAll(/"Hostname":"[0-9a-f]{12}"/g, '"Hostname":"<hash>"')
    .replaceAll(/(?<![A-Za-z0-9])[0-9a-z]{25}(?![A-Za-z0-9])/g, '<id>')
    .replaceAll(/\/tmp\/[^"]*\/e\d+\//g, '<engine>/');
  return JSON.parse(text);
}

function differences(expected: unknown, actual: unknown, at = ''): readonly string[] {
  if (isDeepStrictEqual(expected, actual)) return [];
  if (isObject(expected) && isObject(actual) && Array.isArray(expected) === Array.isArray(actual)) {
    return [...new Set([...Object.keys(expected), ...Object.keys(actual)])].flatMap((key) =>
      differences(expected[key], actual[key], `${at}.${key}`),
    );
  }
  return [`${at}\n  stock ${JSON.stringify(expected)}\n  here  ${JSON.stringify(actual)}`];
}

function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null;
}
