import * as api from '../../api/index.js';
import { Code, invalid, isSwarmError, NEVER, refusal, sleep } from '../../base/index.js';
import { formatUnlockKey } from '../../ca/unlock-key.js';
import { isErrorOfKind, type CallOptions } from '../../rpc/index.js';
import { TABLE_NAMES } from '../../store/tables.js';
import { checkOptions } from '../options.js';
import { ClientError } from '../types.js';
import type * as calls from './calls.js';
import { creating, reading, readingBy, removing, updating } from './collections.js';
import { enumOf, fromPlain } from './from-plain.js';
import * as kinds from './kinds.js';
import { readLogs } from './logs.js';
import type { Manager } from './manager.js';
import { findObject, selectionOf, type Selection } from './reads.js';
import { completeServiceSpec } from './service-spec.js';
import type { ClusterSpec } from './specs.js';
import { toPlain } from './to-plain.js';
import type { Cluster, Extension, NodeUsage, Service, ServiceStatus } from './types.js';
import type { Versioned } from './watched-objects.js';
import { answered, isNameTaken, removeObject, updateObject } from './writes.js';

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
      ...readingBy(manager, tasks, (filter: calls.TaskFilter) => selectTasks(manager, filter)),
      ...removing(manager, tasks),
    },
    nodes: {
      ...readingBy(manager, nodes, async (filter: calls.NodeFilter) => selectNodes(nodes, filter)),
      ...updating(manager, nodes),
      ...removing(manager, nodes),
    },
    networks: { ...reading(manager, networks), ...creating(manager, networks), ...removing(manager, networks) },
    secrets: collection(manager, kinds.secretKind(control)),
    configs: collection(manager, kinds.configKind(control)),
    volumes: collection(manager, kinds.volumeKind(control)),
    cluster: clusterCalls(manager),
    extensions: extensionCalls(manager),
    resources: (kind) => collection(manager, declaredOnDemand(manager, kind)),
    logs: (options) => manager.stream((signal) => readLogs(manager, options, signal), options?.signal),
    usage: () => manager.run(() => readUsage(manager)),
    clock: clockOf(manager),
  };
}

function collection<T extends Versioned, PlainSpec, M extends kinds.Stored, Spec extends object>(
  manager: Manager,
  kind: kinds.Complete<M, Spec>,
  complete?: (spec: Spec) => Promise<Spec>,
): calls.Collection<T, PlainSpec> & calls.RemovingByForce {
  return {
    ...reading<T, M>(manager, kind),
    ...creating<T, PlainSpec, M, Spec>(manager, kind, complete),
    ...updating<T, PlainSpec, M, Spec>(manager, kind, complete),
    ...removing(manager, kind),
  };
}

function serviceCalls(manager: Manager): calls.ServiceCalls {
  const { control } = manager;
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
    ...collection(manager, kind, (spec) => completeServiceSpec(manager, spec)),
    rollBack: (idOrName) =>
      manager.run(async () => kind.plain(await updateObject(manager, kind, idOrName, rollBack)) as Service),
    status: (idOrName) =>
      manager.run(async () => {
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

function clusterCalls(manager: Manager): calls.ClusterCalls {
  const { control, ca } = manager;
  const kind = kinds.clusterKind(control);
  const reads = reading<Cluster, api.Cluster>(manager, kind);
  const updates = updating<Cluster, ClusterSpec, api.Cluster, api.ClusterSpec>(manager, kind);
  return {
    get: () => reads.get(CLUSTER_NAME),
    watch: (options) => reads.watch({}, options),
    update: (edit) => updates.update(CLUSTER_NAME, edit),
    rotate: (keys) =>
      manager.run(async () => {
        const rotation = fromPlain(api.KeyRotationSchema, keys, 'keys');
        const rotated = await updateObject(manager, kind, CLUSTER_NAME, async ({ id, meta, spec }) => {
          const request = { clusterId: id, clusterVersion: meta?.version, spec, rotation };
          return { spec, send: async (call) => (await control.updateCluster(request, call)).cluster };
        });
        return kind.plain(rotated) as Cluster;
      }),
    unlockKey: () =>
      manager.run(async () => {
        const { unlockKey } = await manager.ask((call) => ca.getUnlockKey({}, call));
        return unlockKey.length === 0 ? undefined : formatUnlockKey(unlockKey);
      }),
  };
}

function extensionCalls(manager: Manager): calls.ExtensionCalls {
  const { control } = manager;
  const plain = ({ extension }: { readonly extension?: api.Extension | undefined }) =>
    toPlain(api.ExtensionSchema, answered(extension)) as unknown as Extension;
  const checked = (id: string): string => {
    if (typeof id !== 'string') throw invalid('give the id of an extension');
    return id;
  };
  const remove = (extensionId: string, call: CallOptions) => control.removeExtension({ extensionId }, call);
  return {
    create: (spec) =>
      manager.run(async () => {
        const request = fromPlain(api.CreateExtensionRequestSchema, spec, 'spec');
        return plain(await manager.ask((call) => control.createExtension(request, call)));
      }),
    get: (id) =>
      manager.run(async () =>
        plain(await manager.ask((call) => control.getExtension({ extensionId: checked(id) }, call))),
      ),
    remove: (id) => manager.run(() => removeObject(manager, { remove }, checked(id))),
  };
}

/** Resources whose extension is created when the first of them needs it. */
function declaredOnDemand(manager: Manager, name: string): kinds.Complete<api.Resource, api.CreateResourceRequest> {
  if (typeof name !== 'string' || name === '' || TABLE_NAMES.some((table) => table === name)) {
    throw new ClientError(
      'refused',
      `resources: give the name of your kind, which is none of ${TABLE_NAMES.join(', ')}`,
    );
  }
  const { control } = manager;
  const kind = kinds.resourceKind(control, name);
  const declare = (call: CallOptions) =>
    control.createExtension({ annotations: { name } }, call).catch((error: unknown) => {
      if (!isNameTaken(error)) throw error;
    });
  return {
    ...kind,
    create: (spec, call) =>
      kind.create(spec, call).catch(async (error: unknown) => {
        if (!isErrorOfKind(error, 'undeclared-kind')) throw error;
        await declare(call);
        return kind.create(spec, call);
      }),
  };
}

async function readUsage(manager: Manager): Promise<NodeUsage[]> {
  try {
    const { nodes } = await manager.ask((call) => manager.usage.readUsage({}, call));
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
      using life = manager.linked(signal);
      await sleep(clock, ms, life.signal);
    },
  };
}
