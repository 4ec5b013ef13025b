import { containerOfSpec, create, FileTargetSchema, ReplicatedServiceSchema } from '../../api/index.js';
import type { ConfigReference, ContainerSpec, SecretReference, ServiceSpec, TaskSpec } from '../../api/index.js';
import { Code, isSwarmError, SwarmError } from '../../base/index.js';
import { fromPlain } from './from-plain.js';
import { configKind, networkKind, secretKind, type Kind, type Stored } from './kinds.js';
import type { Manager } from './manager.js';
import { findObject } from './reads.js';

/** Adds what SwarmKit needs and the docker command would add: a mode, ids in place of names, and the files of secrets. */
export async function completeServiceSpec(
  manager: Manager,
  spec: ServiceSpec,
  old?: ServiceSpec,
): Promise<ServiceSpec> {
  const one = { case: 'replicated', value: create(ReplicatedServiceSchema, { replicas: 1n }) } as const;
  const mode = spec.mode.case === undefined ? one : spec.mode;
  return { ...spec, mode, task: spec.task && (await completeTask(manager, spec.task, old?.task)) };
}

async function completeTask(manager: Manager, task: TaskSpec, old: TaskSpec | undefined): Promise<TaskSpec> {
  const networks = await Promise.all(
    task.networks.map(async (network, at) => {
      const { id } = await referred(manager, networkKind(manager.control), network.target, `networks[${at}].target`);
      return { ...network, target: id };
    }),
  );
  const container = containerOfSpec(task);
  if (container === undefined) return { ...task, networks };
  return {
    ...task,
    networks,
    runtime: { case: 'container', value: await completeContainer(manager, container, old && containerOfSpec(old)) },
  };
}

/** A reference whose name was changed gets the id of that name, and keeps its file. */
async function completeContainer(
  manager: Manager,
  container: ContainerSpec,
  old: ContainerSpec | undefined,
): Promise<ContainerSpec> {
  const secrets = container.secrets.map(async (secret, at): Promise<SecretReference> => {
    const { secretId, secretName, target } = secret;
    const path = `container.secrets[${at}].secretName`;
    const isRenamed = old?.secrets.some((one) => one.secretId === secretId && one.secretName !== secretName);
    return {
      ...secret,
      secretId:
        (isRenamed ? '' : secretId) || (await referred(manager, secretKind(manager.control), secretName, path)).id,
      target: target.case === undefined ? fileNamed(secretName) : target,
    };
  });
  const configs = container.configs.map(async (config, at): Promise<ConfigReference> => {
    const { configId, configName, target } = config;
    const path = `container.configs[${at}].configName`;
    const isRenamed = old?.configs.some((one) => one.configId === configId && one.configName !== configName);
    return {
      ...config,
      configId:
        (isRenamed ? '' : configId) || (await referred(manager, configKind(manager.control), configName, path)).id,
      target: target.case === undefined ? fileNamed(configName) : target,
    };
  });
  const [allSecrets, allConfigs] = await Promise.all([Promise.all(secrets), Promise.all(configs)]);
  return { ...container, secrets: allSecrets, configs: allConfigs };
}

function fileNamed(name: string) {
  return { case: 'file', value: fromPlain(FileTargetSchema, { name }, 'file') } as const;
}

/** A missing one is a fault of the spec. `not-found` would tell the user that the service itself is missing. */
async function referred<M extends Stored>(manager: Manager, kind: Kind<M>, name: string, path: string): Promise<M> {
  try {
    return await findObject(manager, kind, name);
  } catch (error) {
    if (!isSwarmError(error, Code.NOT_FOUND) && !isSwarmError(error, Code.INVALID_ARGUMENT)) throw error;
    throw new SwarmError(Code.INVALID_ARGUMENT, `spec.task.${path}: ${error.message}`);
  }
}
