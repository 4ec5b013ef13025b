import type { Config, Control, Lookup, Network, Node, Resource, Secret, Service, Task, Volume } from '../api/index.js';
import type { CallOptions, RpcClient } from './rpc.js';

/** The objects that users name, by their kind. */
export interface Named {
  config: Config;
  network: Network;
  node: Node;
  resource: Resource;
  secret: Secret;
  service: Service;
  task: Task;
  volume: Volume;
}

/** How a client of a manager looks up each kind of object. */
export function lookupsAt(
  control: RpcClient<typeof Control>,
  call: CallOptions,
): { [K in keyof Named]: Lookup<Named[K]> } {
  return {
    config: {
      get: async (configId) => (await control.getConfig({ configId }, call)).config,
      list: async (filters) => (await control.listConfigs({ filters }, call)).configs,
    },
    network: {
      get: async (networkId) => (await control.getNetwork({ networkId }, call)).network,
      list: async (filters) => (await control.listNetworks({ filters }, call)).networks,
    },
    node: {
      get: async (nodeId) => (await control.getNode({ nodeId }, call)).node,
      list: async (filters) => (await control.listNodes({ filters }, call)).nodes,
    },
    resource: {
      get: async (resourceId) => (await control.getResource({ resourceId }, call)).resource,
      list: async (filters) => (await control.listResources({ filters }, call)).resources,
    },
    secret: {
      get: async (secretId) => (await control.getSecret({ secretId }, call)).secret,
      list: async (filters) => (await control.listSecrets({ filters }, call)).secrets,
    },
    service: {
      get: async (serviceId) => (await control.getService({ serviceId }, call)).service,
      list: async (filters) => (await control.listServices({ filters }, call)).services,
    },
    task: {
      get: async (taskId) => (await control.getTask({ taskId }, call)).task,
      list: async (filters) => (await control.listTasks({ filters }, call)).tasks,
    },
    volume: {
      get: async (volumeId) => (await control.getVolume({ volumeId }, call)).volume,
      list: async (filters) => (await control.listVolumes({ filters }, call)).volumes,
    },
  };
}
