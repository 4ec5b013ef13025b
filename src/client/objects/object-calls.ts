import * as api from '../../api/index.js';
import { Code, invalid, isSwarmError, LinkedController, NEVER, refusal, sleep } from '../../base/index.js';
import { formatUnlockKey } from '../../ca/unlock-key.js';
import type { CallOptions } from '../../rpc/index.js';
import { checkOptions } from '../options.js';
import { writeOnce } from './attempts.js';
import type * as calls from './calls.js';
import { creating, reading, readingBy, removing, updating, type Annotated, type Completion } from './collections.js';
import { enumOf, fromPlain } from './from-plain.js';
import * as kinds from './kinds.js';
import { readLogs } from './logs.js';
import type { Manager } from './manager.js';
import { findObject, selectionOf, type Selection } from './reads.js';
import { resourceKind } from './resources.js';
import { completeServiceSpec } from './service-spec.js';
import type { ClusterSpec } from './specs.js';
import { toPlain } from './to-plain.js';
import type { Cluster, Extension, NodeUsage, Service, ServiceStatus } from './types.js';
import type { Versioned } from './watched-objects.js';
import { answered, removeObject, updateObject } from './writes.js';

/** The name of the one cluster object. Source: SwarmKit. */
const CLUSTER_NAME = 'default';

/** SwarmKit's API with plain objects. */
export function objectCalls(manager: Manager): calls.ObjectCalls {
  const { control } = manager;
  const tasks = kinds.taskKind(control);
  const nodes = kinds.nodeKind(control);
  const networks = kinds.networkKind(control);
  return {
    services: serviceCalls(manager),
    tasks: {
      ...readingBy(manager, tasks, selectTasks),
      ...removing(manager, tasks),
    },
    nodes: {
      ...readingBy(manager, nodes, async (_manager, filter: calls.NodeFilter) => selectNodes(nodes, filter)),
      ...updating(manager, nodes),
      ...removing(manager, nodes),
    },
    networks: { ...reading(manager, networks), ...creating(manager, networks), ...removing(manager, networks) },
    secrets: collection(manager, kinds.secretKind(control)),
    configs: collection(manager, kinds.configKind(control)),
    volumes: collection(manager, kinds.volumeKind(control)),
    cluster: clusterCalls(manager),
    extensions: extensionCalls(manager),
    resources: (kind) => collection(manager, resourceKind(control, kind)),
    logs: (options) => manager.stream((scoped) => readLogs(scoped, options), options?.signal),
    usage: (options) => manager.run(options, readUsage),
    clock: clockOf(manager),
  };
}

function collection<T extends Versioned, PlainSpec, M extends kinds.Stored, Spec extends Annotated>(
  manager: Manager,
  kind: kinds.Complete<M, Spec>,
  complete?: Completion<Spec>,
): calls.Collection<T, PlainSpec> & calls.RemovingByForce {
  return {
    ...reading<T, M>(manager, kind),
    ...creating<T, PlainSpec, M, Spec>(manager, kind, complete),
    ...updating<T, PlainSpec, M, Spec>(manager, kind, complete),
    ...removing(manager, kind),
  };
}

function serviceCalls(client: Manager): calls.ServiceCalls {
  const { control } = client;
  const kind = kinds.serviceKind(control);
  const rollback = api.UpdateServiceRequest_Rollback.PREVIOUS;
  const rollBack = async ({ id, meta, spec, previousSpec }: api.Service) => {
    const request = { serviceId: id, serviceVersion: meta?.version, spec, rollback };
    return {
      spec: previousSpec,
      send: async (call: CallOptions) => (await control.updateService(request, call)).service,
    };
  };
  return {
    ...collection(client, kind, completeServiceSpec),
    rollBack: (idOrName, options) =>
      client.run(
        options,
        async (manager) => kind.plain(await updateObject(manager, kind, idOrName, rollBack)) as Service,
      ),
    status: (idOrName, options) =>
      client.run(options, async (manager) => {
        const { id } = await findObject(manager, kind, idOrName);
        const { statuses } = await manager.ask((call) => control.listServiceStatuses({ services: [id] }, call));
        return toPlain(api.ListServiceStatusesResponse_ServiceStatusSchema, statuses[0]) as unknown as ServiceStatus;
      }),
  };
}

async function selectTasks(manager: Manager, filter: calls.TaskFilter): Promise<Selection<api.Task>> {
  checkOptions('filter of tasks', filter);
  const { control } = manager;
  const { service, node, desiredState } = filter;
  const state = desiredState === undefined ? undefined : enumOf(api.TaskStateSchema, desiredState, 'desiredState');
  const serviceIds = service === undefined ? [] : [(await findObject(manager, kinds.serviceKind(control), service)).id];
  const nodeIds = node === undefined ? [] : [(await findObject(manager, kinds.nodeKind(control), node)).id];
  return {
    filters: { serviceIds, nodeIds },
    matches: (task) =>
      serviceIds.every((id) => task.serviceId === id) &&
      nodeIds.every((id) => task.nodeId === id) &&
      (state === undefined || task.desiredState === state),
  };
}

function selectNodes(kind: kinds.Kind<api.Node>, filter: calls.NodeFilter): Selection<api.Node> {
  checkOptions('filter of nodes', filter);
  const role = filter.role === undefined ? undefined : enumOf(api.NodeRoleSchema, filter.role, 'role');
  const { filters, matches } = selectionOf(kind, filter);
  return { filters, matches: (node) => matches(node) && (role === undefined || node.role === role) };
}

function clusterCalls(client: Manager): calls.ClusterCalls {
  const { control, ca } = client.link;
  const kind = kinds.clusterKind(control);
  const reads = reading<Cluster, api.Cluster>(client, kind);
  const updates = updating<Cluster, ClusterSpec, api.Cluster, api.ClusterSpec>(client, kind);
  return {
    get: (options) => reads.get(CLUSTER_NAME, options),
    watch: (options) => reads.watch({}, options),
    update: (edit, options) => updates.update(CLUSTER_NAME, edit, options),
    rotate: (keys, options) =>
      client.run(options, async (manager) => {
        const rotation = fromPlain(api.KeyRotationSchema, keys, 'keys');
        const rotated = await updateObject(manager, kind, CLUSTER_NAME, async ({ id, meta, spec }) => {
          const request = { clusterId: id, clusterVersion: meta?.version, spec, rotation };
          return { spec, send: async (call) => (await control.updateCluster(request, call)).cluster };
        });
        return kind.plain(rotated) as Cluster;
      }),
    unlockKey: (options) =>
      client.run(options, async (manager) => {
        const { unlockKey } = await manager.ask((call) => ca.getUnlockKey({}, call));
        return unlockKey.length === 0 ? undefined : formatUnlockKey(unlockKey);
      }),
  };
}

function extensionCalls(client: Manager): calls.ExtensionCalls {
  const { control } = client;
  const plain = ({ extension }: { readonly extension?: api.Extension | undefined }) =>
    toPlain(api.ExtensionSchema, answered(extension)) as unknown as Extension;
  const checked = (id: string): string => {
    if (typeof id !== 'string') throw invalid('give the id of an extension');
    return id;
  };
  const remove = (extensionId: string, call: CallOptions) => control.removeExtension({ extensionId }, call);
  return {
    create: (spec, options) =>
      client.run(options, (manager) => {
        const request = fromPlain(api.CreateExtensionRequestSchema, spec, 'spec');
        const { annotations, description } = request;
        return writeOnce(manager, {
          what: 'the creation of an extension',
          send: async (call) => plain(await control.createExtension(request, call)),
          recall: async ({ objectId: id, meta }) =>
            plain({ extension: api.create(api.ExtensionSchema, { id, meta, annotations, description }) }),
        });
      }),
    get: (id, options) =>
      client.run(options, async (manager) =>
        plain(await manager.ask((call) => control.getExtension({ extensionId: checked(id) }, call))),
      ),
    remove: (id, options) =>
      client.run(options, (manager) =>
        removeObject(manager, { name: 'extension', table: 'extension', remove }, checked(id)),
      ),
  };
}

async function readUsage(manager: Manager): Promise<NodeUsage[]> {
  try {
    const { nodes } = await manager.ask((call) => manager.link.usage.readUsage({}, call));
    return nodes.map((node) => toPlain(api.NodeUsageSchema, node) as unknown as NodeUsage);
  } catch (error) {
    if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
    throw refusal(`usage: this manager or its leader runs stock Docker, which collects none: upgrade it`);
  }
}

function clockOf(manager: Manager): calls.ClientClock {
  const { clock } = manager;
  return {
    nowMs: () => clock.nowMs(),
    monotonicMs: () => clock.monotonicMs(),
    sleep: async (ms, signal = NEVER) => {
      checkOptions('sleep', { ms: ms ?? null, signal });
      using life = new LinkedController(manager.signal, signal);
      await sleep(clock, ms, life.signal);
      manager.throwIfEnded();
    },
  };
}
