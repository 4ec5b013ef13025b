import { create, type MessageInitShape } from '@bufbuild/protobuf';

import {
  ClusterSchema,
  ConfigSchema,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  DeploymentSchema,
  Mount_Type,
  NetworkSchema,
  NodeSchema,
  NodeStatus_State,
  SecretSchema,
  ServiceSchema,
  ServiceSpecSchema,
  TaskSchema,
  TaskState,
  timestampFromMs,
  VolumeSchema,
  type ContainerSpecSchema,
  type Service,
  type ServiceSpec,
  type Task,
} from '../api/index.js';
import { writeRecord } from '../features/jobs/manager/cron-record.js';
import { recordRevision } from '../features/deployments/manager/history/stack-revision.js';
import { putDeployment } from '../features/stacks/model/index.js';
import { SeededRandom } from '../sim/index.js';
import type { StoredSwarm } from './world.test-helper.js';

/** Begins every value that must not reach a browser. The rest of the value says where it was planted. */
export const MARKER = 'MARKER';

const QUOTED = ['env', 'flag', 'check', 'script', 'log', 'mount', 'attachment', 'registry', 'container-label'];

/** An error that quotes values of the service `web`, with nothing around them that a pattern could know. */
export const QUOTING_ERROR = `cannot use ${QUOTED.map((place) => `${MARKER}-new-${place}`).join(' ')}`;

/** The stack `shop` with two revisions, a failed cron job, a waiting service, and one of every other object. */
export async function plantMarkers(swarm: StoredSwarm, nowMs: number): Promise<void> {
  await plantInfrastructure(swarm);
  await plantStorage(swarm);
  const inStack = { 'com.docker.stack.namespace': 'shop', 'com.swarmkit.stack.revisions': '5' };
  const previousSpec = markedSpec('web', 'old', inStack);
  const web = { ...serviceWith(markedSpec('web', 'new', inStack)), previousSpec };
  const cron = { 'com.swarmkit.cron': '0 3 * * *', 'com.swarmkit.cron.since': new Date(nowMs).toISOString() };
  const job = markedSpec('backup', 'new', cron, replicated(0n));
  const once = { case: 'replicatedJob', value: { totalCompletions: 1n } } as const;
  const run = serviceWith(markedSpec('backup-1', 'new', { 'com.swarmkit.cron.of': 'backup' }, once));
  const task = { placement: { constraints: [`node.labels.token==${MARKER}-constraint`] } };
  const picky = serviceWith(create(ServiceSpecSchema, { annotations: { name: 'picky' }, task, mode: replicated(1n) }));
  await swarm.put('service', web, serviceWith(job), run, picky);
  const pending = { desiredState: TaskState.RUNNING, status: { state: TaskState.PENDING } };
  const waiting = create(TaskSchema, { id: 'waiting', serviceId: 'picky', slot: 1n, spec: task, ...pending });
  await swarm.put('task', failedTask('failed', web, nowMs), failedTask('failed-run', run, nowMs), waiting);
  const random = new SeededRandom(2);
  for (const service of [serviceWith(previousSpec), web]) {
    await swarm.store.update((tx) => recordRevision(tx, random, { stack: 'shop', services: [service], state: 'good' }));
  }
  const skipped = [{ firstMs: 1, lastMs: 2, count: 2, reason: 'hold', text: 'on hold' }] as const;
  await swarm.store.update((tx) => writeRecord(tx, random, 'backup', { untilMs: nowMs, skipped }));
}

/** A deployment of `shop` that quotes a task that is still there, and a service that is gone. */
export async function plantDeployment(swarm: StoredSwarm): Promise<void> {
  const reason = `it failed (${QUOTING_ERROR})`;
  const deployment = create(DeploymentSchema, {
    stack: 'shop',
    number: 1,
    origin: Deployment_Origin.DEPLOY,
    state: Deployment_State.FAILED,
    reason: `web: ${reason}`,
    services: [
      { name: 'web', serviceId: 'web', state: DeployedService_State.FAILED, reason, endedTaskIds: ['failed'] },
      { name: 'gone', serviceId: 'gone', state: DeployedService_State.FAILED, reason: `${MARKER}-gone` },
    ],
  });
  await swarm.store.update((tx) => putDeployment(tx, new SeededRandom(4), deployment));
}

export function failedTask(id: string, { id: serviceId, spec }: Service, nowMs: number): Task {
  const err = `${QUOTING_ERROR} ${MARKER}-network`;
  const task = create(TaskSchema, {
    id,
    serviceId,
    slot: 1n,
    nodeId: 'node1',
    specVersion: { index: 1n },
    desiredState: TaskState.SHUTDOWN,
    status: { state: TaskState.FAILED, err, timestamp: timestampFromMs(nowMs) },
    networks: [{ network: NETWORK, addresses: ['10.0.0.3/24'] }],
  });
  return { ...task, spec: spec?.task, serviceAnnotations: spec?.annotations };
}

function labels(place: string): Record<string, string> {
  return { 'db.password': `${MARKER}-${place}-label`, url: `https://ann:${MARKER}-${place}-url@db`, team: 'blue' };
}

function driver(name: string, place: string): { name: string; options: Record<string, string> } {
  return { name, options: { o: `${MARKER}-${place}` } };
}

const NETWORK = create(NetworkSchema, {
  id: 'net1',
  spec: { annotations: { name: 'front', labels: labels('network') }, driverConfig: driver('overlay', 'network') },
  ipam: { driver: driver('default', 'ipam'), configs: [{ subnet: '10.0.0.0/24' }] },
});

async function plantInfrastructure(swarm: StoredSwarm): Promise<void> {
  const rootCa = { caKey: Buffer.from(`${MARKER}-ca`), joinTokens: { worker: `SWMTKN-1-${MARKER}` } };
  const spec = { annotations: { name: 'default', labels: labels('cluster') } };
  await swarm.put('cluster', create(ClusterSchema, { id: 'cluster', spec, rootCa }));
  await swarm.put('network', NETWORK);
  const node = create(NodeSchema, {
    id: 'node1',
    spec: { annotations: { labels: labels('node') } },
    description: { hostname: 'node-1', engine: { labels: { token: `${MARKER}-engine` } } },
    status: { state: NodeStatus_State.READY },
  });
  await swarm.put('node', node);
}

async function plantStorage(swarm: StoredSwarm): Promise<void> {
  const payload = (id: string, name: string, own: object = {}) => ({
    id,
    spec: { annotations: { name, labels: { ...labels(id), ...own } }, data: Buffer.from(`${MARKER}-data`) },
  });
  await swarm.put(
    'secret',
    create(SecretSchema, payload('old', 'db.v1', { 'com.swarmkit.version': '1', 'com.swarmkit.version.of': 'db' })),
    create(SecretSchema, payload('new', 'db', { 'com.swarmkit.version': '2', 'com.swarmkit.versions': '3' })),
    create(SecretSchema, { ...payload('internal', `${MARKER}-internal`), internal: true }),
  );
  await swarm.put('config', create(ConfigSchema, payload('config1', 'site')));
  const secrets = [`${MARKER}-csi-secret`, 'db'].map((secret, at) => ({ key: `key${at}`, secret }));
  const volume = create(VolumeSchema, {
    id: 'volume1',
    spec: {
      annotations: { name: 'disk', labels: labels('volume') },
      group: 'fast',
      driver: driver('csi', 'csi'),
      secrets,
    },
    volumeInfo: { volumeId: 'v', capacityBytes: 1024n, volumeContext: { o: `${MARKER}-context` } },
    publishStatus: [{ nodeId: 'node1', publishContext: { o: `${MARKER}-published` } }],
  });
  await swarm.put('volume', volume);
}

type Mode = NonNullable<MessageInitShape<typeof ServiceSpecSchema>['mode']>;

function replicated(replicas: bigint): Mode {
  return { case: 'replicated', value: { replicas } };
}

function serviceWith(spec: ServiceSpec): Service {
  return create(ServiceSchema, { id: spec.annotations?.name ?? '', spec, specVersion: { index: 1n } });
}

function markedSpec(name: string, age: 'old' | 'new', own: object, mode = replicated(1n)): ServiceSpec {
  const task = {
    runtime: { case: 'container' as const, value: markedContainer(age) },
    logDriver: driver('splunk', `${age}-log`),
    networks: [{ target: 'net1', driverAttachmentOpts: { o: `${MARKER}-${age}-attachment` } }],
  };
  return create(ServiceSpecSchema, { annotations: { name, labels: { ...labels(age), ...own } }, task, mode });
}

function markedContainer(age: 'old' | 'new'): MessageInitShape<typeof ContainerSpecSchema> {
  const mark = `${MARKER}-${age}`;
  const target = { case: 'file', value: { name: 'file', uid: '0', gid: '0' } } as const;
  const volumeOptions = { labels: labels(`${age}-mount`), driverConfig: driver('local', `${age}-mount`) };
  return {
    image: `shop:${age}`,
    labels: labels(`${age}-container`),
    env: [`MODE=${mark}-env`, `SAME=${MARKER}-same`],
    command: ['sh', '-c', `serve --token ${mark}-script`],
    args: [age, '--password', `${mark}-flag`, `pg://ann:${mark}-argument@db`],
    healthcheck: { test: ['CMD-SHELL', `check --password=${mark}-check`] },
    pullOptions: { registryAuth: `${mark}-registry` },
    mounts: [
      { type: Mount_Type.VOLUME, source: 'data', target: '/data', volumeOptions },
      { type: Mount_Type.CLUSTER, source: 'group:fast', target: '/disk' },
    ],
    secrets: [{ secretId: age, secretName: age === 'old' ? 'db.v1' : 'db', target }],
    configs: [
      { configId: 'config1', configName: 'site', target: { ...target, value: { ...target.value, name: 'site' } } },
    ],
  };
}
