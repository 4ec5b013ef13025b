import { LogStream, type SecretReference, type Task } from '../../api/index.js';
import { Code, cutAt, LinkedController, NEVER, sleep, SwarmError, type Clock } from '../../base/index.js';
import { containerSpec, genericResourceEnv, type Dependencies } from '../exec/index.js';
import { checkHandle, type Handles } from './handles.js';
import type { MemoryLog } from './memory-log.js';
import type { ExecutorTask } from './types.js';

const NANO_CPUS_PER_CPU = 1e9;

export interface ExecutorTaskDeps {
  readonly dependencies: Dependencies;
  readonly output: MemoryLog;
  readonly handles: Handles;
  readonly clock: Clock;
  /** Aborts when the node has closed. */
  readonly life: AbortSignal;
}

/**
 * The task for a custom executor. It shares no object with the store, whose objects are frozen.
 * @throws SwarmError InvalidArgument when the task is no container, but a plugin, for example.
 */
export function executorTask(task: Task, deps: ExecutorTaskDeps): ExecutorTask {
  const { dependencies, output, handles, clock, life } = deps;
  const container = containerSpec(task);
  const limits = task.spec?.resources?.limits;
  const variables = [...container.env, ...genericResourceEnv(task)].map((pair) => cutAt(pair, '='));
  return {
    id: task.id,
    serviceName: task.serviceAnnotations?.name ?? '',
    slot: Number(task.slot),
    image: container.image,
    command: [...container.command],
    args: [...container.args],
    env: Object.fromEntries(variables.map(([name, value = '']) => [name, value])),
    labels: { ...task.serviceAnnotations?.labels, ...container.labels },
    ports: (task.endpoint?.ports ?? []).map((port) => ({ target: port.targetPort, published: port.publishedPort })),
    mounts: container.mounts.map(({ source, target, readonly }) => ({ source, target, isReadOnly: readonly })),
    limits: { cpus: Number(limits?.nanoCpus ?? 0) / NANO_CPUS_PER_CPU, memoryBytes: Number(limits?.memoryBytes ?? 0) },
    secrets: () =>
      Object.fromEntries(
        container.secrets.map(({ secretId, secretName, target }) => [
          fileName(target) || secretName,
          copyOf(dependencies.secret(secretId)?.spec?.data, `secret ${secretName}`),
        ]),
      ),
    configs: () =>
      Object.fromEntries(
        container.configs.map(({ configId, configName, target }) => [
          fileName(target.case === 'file' ? target : { case: undefined }) || configName,
          copyOf(dependencies.config(configId)?.spec?.data, `config ${configName}`),
        ]),
      ),
    handle: () => handles.get(task.id),
    saveHandle: async (handle) => {
      checkHandle(handle);
      await handles.set(task.id, handle);
    },
    // JavaScript may pass something else than a text.
    log: (text: unknown, stream) => output.add(String(text), stream === 'stderr' ? LogStream.STDERR : LogStream.STDOUT),
    sleep: async (ms, signal = NEVER) => {
      using either = new LinkedController(life, signal);
      await sleep(clock, ms, either.signal);
    },
  };
}

function fileName(target: SecretReference['target']): string | undefined {
  return target.value?.name;
}

function copyOf(data: Uint8Array | undefined, what: string): Uint8Array {
  if (data === undefined) throw new SwarmError(Code.NOT_FOUND, `${what} has not reached this node`);
  return Uint8Array.from(data);
}
