// The calls of the Control service for each kind of object, in one form.
import type { DescMessage, Message, MessageShape } from '@bufbuild/protobuf';
import type { GenMessage } from '@bufbuild/protobuf/codegenv2';

import * as api from '../../api/index.js';
import { redactedCluster } from '../../manager/control-api/cluster-view.js';
import type { CallOptions, RpcClient } from '../../rpc/index.js';
import type { TableName } from '../../store/tables.js';
import { toPlain } from './to-plain.js';
import type { Task } from './types.js';

export type Control = RpcClient<typeof api.Control>;

/** A message of any kind of object. */
export interface Stored {
  readonly id: string;
  readonly meta?: api.Meta | undefined;
}

/** Each kind uses those that it knows. They only make a list shorter: the client checks the objects itself. */
export interface ListFilters {
  readonly names?: string[];
  readonly namePrefixes?: string[];
  readonly labels?: Record<string, string>;
  readonly serviceIds?: string[];
  readonly nodeIds?: string[];
}

export interface Kind<M extends Stored> {
  /** As the Watch service and messages call it. */
  readonly name: string;
  readonly table: TableName;
  readonly plain: (object: M) => object;
  readonly nameOf: (object: M) => string;
  readonly labelsOf: (object: M) => Readonly<Record<string, string>> | undefined;
  /** False for a resource of another kind. */
  readonly has?: (object: M) => boolean;
  /** Makes an object from a list and one from the Watch service alike. */
  readonly asWatched?: (object: M) => M;
  readonly get: (id: string, call: CallOptions) => Promise<M | undefined>;
  readonly list: (filters: ListFilters, call: CallOptions) => Promise<readonly M[]>;
}

export interface WithSpec<M extends Stored, Spec extends object> extends Kind<M> {
  readonly specSchema: DescMessage;
  readonly specOf: (object: M) => Spec | undefined;
  /** The object, or else an empty one, with this spec. */
  withSpec(object: M | undefined, spec: Spec | undefined): M;
}

export interface Creatable<M extends Stored, Spec extends object> extends WithSpec<M, Spec> {
  readonly create: (spec: Spec, call: CallOptions) => Promise<M | undefined>;
}

export interface Updatable<M extends Stored, Spec extends object> extends WithSpec<M, Spec> {
  /** Fails unless `old` is still the current version. */
  readonly update: (old: M, spec: Spec, call: CallOptions) => Promise<M | undefined>;
}

export interface Removable<M extends Stored> extends Kind<M> {
  readonly remove: (id: string, call: CallOptions, force: boolean) => Promise<unknown>;
}

export type Complete<M extends Stored, Spec extends object> = Creatable<M, Spec> & Updatable<M, Spec> & Removable<M>;

export function plainTask(task: api.Task): Task {
  return { ...(toPlain(api.TaskSchema, task) as unknown as Task), name: api.taskName(task) };
}

/** What the kinds with a spec have in common. */
function specified<Schema extends DescMessage, Spec extends { readonly annotations?: api.Annotations | undefined }>(
  name: TableName,
  schema: Schema,
  specSchema: GenMessage<Spec & Message>,
) {
  type Specified = { readonly spec?: Spec | undefined };
  return {
    name,
    table: name,
    specSchema,
    withSpec: (object: MessageShape<Schema> | undefined, spec: Spec | undefined) => ({
      ...(object ?? api.create(schema)),
      spec,
    }),
    plain: (object: Specified) => toPlain(schema, object),
    specOf: ({ spec }: Specified) => spec,
    nameOf: ({ spec }: Specified) => spec?.annotations?.name ?? '',
    labelsOf: ({ spec }: Specified) => spec?.annotations?.labels,
  };
}

export function serviceKind(control: Control): Complete<api.Service, api.ServiceSpec> {
  return {
    ...specified('service', api.ServiceSchema, api.ServiceSpecSchema),
    get: async (serviceId, call) => (await control.getService({ serviceId }, call)).service,
    list: async (filters, call) => (await control.listServices({ filters }, call)).services,
    create: async (spec, call) => (await control.createService({ spec }, call)).service,
    update: async ({ id, meta }, spec, call) =>
      (await control.updateService({ serviceId: id, serviceVersion: meta?.version, spec }, call)).service,
    remove: (serviceId, call) => control.removeService({ serviceId }, call),
  };
}

export function taskKind(control: Control): Removable<api.Task> {
  return {
    name: 'task',
    table: 'task',
    plain: plainTask,
    nameOf: api.taskName,
    labelsOf: ({ annotations }) => annotations?.labels,
    get: async (taskId, call) => (await control.getTask({ taskId }, call)).task,
    list: async (filters, call) => (await control.listTasks({ filters }, call)).tasks,
    remove: (taskId, call) => control.removeTask({ taskId }, call),
  };
}

export function nodeKind(control: Control): Updatable<api.Node, api.NodeSpec> & Removable<api.Node> {
  return {
    ...specified('node', api.NodeSchema, api.NodeSpecSchema),
    nameOf: ({ description }) => description?.hostname ?? '',
    asWatched: (node) => ({ ...node, managerStatus: undefined }),
    get: async (nodeId, call) => (await control.getNode({ nodeId }, call)).node,
    // SwarmKit's filter `labels` means those of the engine.
    list: async ({ labels = {}, ...others }, call) =>
      (await control.listNodes({ filters: { ...others, nodeLabels: labels } }, call)).nodes,
    update: async ({ id, meta }, spec, call) =>
      (await control.updateNode({ nodeId: id, nodeVersion: meta?.version, spec }, call)).node,
    remove: (nodeId, call, force) => control.removeNode({ nodeId, force }, call),
  };
}

export function networkKind(control: Control): Creatable<api.Network, api.NetworkSpec> & Removable<api.Network> {
  return {
    ...specified('network', api.NetworkSchema, api.NetworkSpecSchema),
    get: async (networkId, call) => (await control.getNetwork({ networkId }, call)).network,
    list: async (filters, call) => (await control.listNetworks({ filters }, call)).networks,
    create: async (spec, call) => (await control.createNetwork({ spec }, call)).network,
    remove: (networkId, call) => control.removeNetwork({ networkId }, call),
  };
}

export function secretKind(control: Control): Complete<api.Secret, api.SecretSpec> {
  return {
    ...specified('secret', api.SecretSchema, api.SecretSpecSchema),
    asWatched: (secret) => ({ ...secret, spec: secret.spec && { ...secret.spec, data: new Uint8Array() } }),
    get: async (secretId, call) => (await control.getSecret({ secretId }, call)).secret,
    list: async (filters, call) => (await control.listSecrets({ filters }, call)).secrets,
    create: async (spec, call) => (await control.createSecret({ spec }, call)).secret,
    update: async ({ id, meta }, spec, call) =>
      (await control.updateSecret({ secretId: id, secretVersion: meta?.version, spec }, call)).secret,
    remove: (secretId, call) => control.removeSecret({ secretId }, call),
  };
}

export function configKind(control: Control): Complete<api.Config, api.ConfigSpec> {
  return {
    ...specified('config', api.ConfigSchema, api.ConfigSpecSchema),
    get: async (configId, call) => (await control.getConfig({ configId }, call)).config,
    list: async (filters, call) => (await control.listConfigs({ filters }, call)).configs,
    create: async (spec, call) => (await control.createConfig({ spec }, call)).config,
    update: async ({ id, meta }, spec, call) =>
      (await control.updateConfig({ configId: id, configVersion: meta?.version, spec }, call)).config,
    remove: (configId, call) => control.removeConfig({ configId }, call),
  };
}

export function volumeKind(control: Control): Complete<api.Volume, api.VolumeSpec> {
  return {
    ...specified('volume', api.VolumeSchema, api.VolumeSpecSchema),
    get: async (volumeId, call) => (await control.getVolume({ volumeId }, call)).volume,
    list: async (filters, call) => (await control.listVolumes({ filters }, call)).volumes,
    create: async (spec, call) => (await control.createVolume({ spec }, call)).volume,
    update: async ({ id, meta }, spec, call) =>
      (await control.updateVolume({ volumeId: id, volumeVersion: meta?.version, spec }, call)).volume,
    remove: (volumeId, call, force) => control.removeVolume({ volumeId, force }, call),
  };
}

export function clusterKind(control: Control): Updatable<api.Cluster, api.ClusterSpec> {
  return {
    ...specified('cluster', api.ClusterSchema, api.ClusterSpecSchema),
    asWatched: redactedCluster,
    get: async (clusterId, call) => (await control.getCluster({ clusterId }, call)).cluster,
    list: async (filters, call) => (await control.listClusters({ filters }, call)).clusters,
    update: async ({ id, meta }, spec, call) =>
      (await control.updateCluster({ clusterId: id, clusterVersion: meta?.version, spec }, call)).cluster,
  };
}
