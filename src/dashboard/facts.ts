import {
  Mount_Type,
  containerIdOf,
  containerOfSpec,
  msFromDuration,
  RestartPolicy_RestartCondition,
  TaskState,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type ContainerSpec,
  type Mount,
  type Resources,
  type RestartPolicy,
  type Service,
  type Task,
  type TaskSpec,
  type UpdateConfig,
} from '../api/index.js';
import { automaticChange } from '../features/automation/model/index.js';
import { cronSettings, nextTime } from '../features/jobs/manager/index.js';
import { serviceProblem } from '../features/labels/manager/index.js';
import { isCronJob } from '../specs/job-kinds.js';
import { isStopped } from '../specs/stops.js';
import type { Fact } from './model/details.js';
import { bytes, duration } from './model/text.js';
import { portsOf, portText } from './rows-of.js';

/** The settings of a service for its page. */
export function serviceFacts(service: Service, nowMs: number): readonly Fact[] {
  const { id, spec } = service;
  return [
    ...fact('next run', [nextRun(service, nowMs)]),
    ...fact('automatic', [automaticChange(service)?.reason ?? '']),
    ...taskFacts(spec?.task),
    ...fact('ports', portsOf(service)),
    ...fact('updates', updateWords(spec?.update)),
    ...fact('labels', labelWords(spec?.annotations?.labels ?? {})),
    ...fact('id', [id]),
  ];
}

/** When a cron job runs next; empty for other services. */
function nextRun(service: Service, nowMs: number): string {
  if (!isCronJob(service) || isStopped(service) || serviceProblem(service.spec) !== undefined) return '';
  const settings = cronSettings(service.spec);
  const nextMs = settings && nextTime(settings.schedule, settings.zone, nowMs);
  if (nextMs === undefined) return 'never';
  return `in ${duration(nextMs - nowMs)}: ${new Date(nextMs).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

/**
 * Facts that are specific to one task.
 * @param swarmctl how to call it; undefined if it cannot reach the task.
 */
export function oneTaskFacts(task: Task, swarmctl: string | undefined): readonly Fact[] {
  const { id, status, networks } = task;
  const isRunning = status?.state === TaskState.RUNNING;
  const containerId = containerIdOf(task);
  const addresses = networks.flatMap(({ network, addresses }) =>
    addresses.map((address) => `${address.replace(/\/\d+$/, '')} in ${network?.spec?.annotations?.name ?? '?'}`),
  );
  const shell =
    swarmctl === undefined
      ? fact('shell, on its node', [`docker exec -it ${containerId.slice(0, 12)} sh`])
      : fact('shell', [`${swarmctl} task exec ${id}`]);
  return [
    ...fact('message', [status?.message ?? '']),
    ...fact('error', [status?.err ?? '']),
    ...fact('container', [containerId]),
    // A process of the machine has the task's id, and nothing to enter.
    ...(isRunning && containerId !== '' && containerId !== id ? shell : []),
    ...fact('addresses', addresses),
    ...fact('ports on its node', (status?.portStatus?.ports ?? []).map(portText)),
    ...fact('id', [id]),
  ];
}

function taskFacts(task: TaskSpec | undefined): readonly Fact[] {
  if (task === undefined) return [];
  const container = containerOfSpec(task);
  return [
    ...(container === undefined ? [] : containerFacts(container)),
    ...fact('reserves', amounts(task.resources?.reservations)),
    ...fact('limits', amounts(task.resources?.limits)),
    ...fact('placement', task.placement?.constraints ?? []),
    ...fact('restarts', restartWords(task.restart)),
  ];
}

function containerFacts(container: ContainerSpec): readonly Fact[] {
  const { image, command, args, env, mounts, secrets, configs, healthcheck } = container;
  return [
    ...fact('image', [image]),
    ...fact('command', [[...command, ...args].join(' ')]),
    ...fact('environment', [env.map((entry) => entry.replace(/=.*$/s, '')).join(', ')]),
    ...fact('mounts', mounts.map(mountText)),
    ...fact('secrets', [secrets.map(({ secretName }) => secretName).join(', ')]),
    ...fact('configs', [configs.map(({ configName }) => configName).join(', ')]),
    ...fact('health check', [healthcheck?.test.slice(1).join(' ') ?? '']),
  ];
}

function fact(name: string, given: readonly string[]): readonly Fact[] {
  const values = given.filter((value) => value !== '');
  return values.length === 0 ? [] : [{ name, values }];
}

function mountText({ type, source, target, readonly }: Mount): string {
  const from = source === '' ? (Mount_Type[type] ?? '').toLowerCase() : source;
  return `${from} → ${target}${readonly ? ', read-only' : ''}`;
}

function amounts(resources: Resources | undefined): readonly string[] {
  if (resources === undefined) return [];
  const { nanoCpus, memoryBytes } = resources;
  return [
    nanoCpus === 0n ? '' : `${Number(nanoCpus) / 1e9} CPUs`,
    memoryBytes === 0n ? '' : `${bytes(Number(memoryBytes))} of memory`,
  ];
}

function restartWords(policy: RestartPolicy | undefined): readonly string[] {
  if (policy === undefined) return [];
  const condition = (RestartPolicy_RestartCondition[policy.condition] ?? '').toLowerCase().replace('_', ' ');
  const attempts = policy.maxAttempts === 0n ? '' : `, at most ${policy.maxAttempts} times`;
  return [`${condition === 'any' ? 'always' : condition}${attempts}`];
}

function updateWords(config: UpdateConfig | undefined): readonly string[] {
  if (config === undefined) return [];
  const { parallelism, delay, order, failureAction } = config;
  const delayMs = msFromDuration(delay) ?? 0;
  const first =
    order === UpdateConfig_UpdateOrder.START_FIRST ? 'the new task starts first' : 'the old task stops first';
  return [
    parallelism === 0n ? 'all tasks at once' : `${parallelism} at a time`,
    delayMs === 0 ? '' : `${duration(delayMs)} apart`,
    first,
    `on failure: ${(UpdateConfig_FailureAction[failureAction] ?? '').toLowerCase()}`,
  ];
}

function labelWords(labels: Readonly<Record<string, string>>): readonly string[] {
  return Object.entries(labels)
    .toSorted(([a], [b]) => (a < b ? -1 : 1))
    .map(([key, value]) => `${key}=${value}`);
}
