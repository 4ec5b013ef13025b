import { UNLESS_COMPLETED } from '../../../specs/completion.js';
import { RESTART_LABEL } from '../../../specs/labels.js';
import { DATA_LABEL } from '../../data/model/index.js';
import { DEFAULTS_LABEL } from '../../labels/model/labels.js';
import { PAUSE, STACK_ON_FAILURE_LABEL } from '../../stacks/model/index.js';
import { AFTER_LABEL, AFTER_START_LABEL } from '../../start-order/model/index.js';
import { CONTAINER_NAME_LABEL } from '../../tunnels/model/labels.js';
import { hasComposeDefaults, managersRunSwarmd } from './defaults.js';
import { staysWithData, type DeployTarget } from './placement.js';
import { awaitedBy, isGlobal, isJob, type Named, type NamedService, type ProjectService } from './project.js';
import type { StackDeploy } from './stack-file.js';

/**
 * How often a failed job is retried if its `restart` names no limit. With unlimited retries, a failing migration would
 * never count as failed.
 */
const JOB_RETRIES = 2;

/**
 * Makes the `deploy` section of a service in the stack file. Keys such as `restart`, `scale` and `mem_limit` go into
 * it, unless the user's own `deploy` section sets the same thing.
 */
export function deploySection(
  namedService: NamedService,
  deployTarget: DeployTarget,
  constraints: readonly string[],
): StackDeploy {
  const { service } = namedService;
  const { deploy = {} } = service;
  const job = {
    mode: isGlobal(service) ? 'global-job' : 'replicated-job',
    // A swarm refuses these two keys for a job. They are dropped, because a job often inherits them from another
    // service.
    update_config: undefined,
    rollback_config: undefined,
  };
  return {
    ...deploy,
    ...(isJob(namedService) ? job : {}),
    replicas: isGlobal(service) ? undefined : (deploy.replicas ?? service.scale),
    labels: labelsOf(namedService, deployTarget),
    restart_policy: deploy.restart_policy ?? restartPolicyOf(namedService),
    resources: resourcesOf(service),
    placement: { ...deploy.placement, constraints },
  };
}

function labelsOf(namedService: NamedService, deployTarget: DeployTarget): Named<string | undefined> {
  const { deploy, depends_on } = namedService.service;
  const needed = awaitedBy(namedService);
  const written: readonly string[] = deploy?.labels?.[AFTER_LABEL]?.match(/[^\s,]+/g) ?? [];
  const hasDefaults = hasComposeDefaults(namedService, deployTarget);
  const startOnly = needed.filter(
    (name) => depends_on?.[name]?.condition === 'service_started' && !written.includes(name),
  );
  return {
    [DEFAULTS_LABEL]: hasDefaults ? 'true' : undefined,
    [AFTER_START_LABEL]: (hasDefaults && startOnly.join(',')) || undefined,
    [DATA_LABEL]: staysWithData(namedService, deployTarget) ? 'stay' : undefined,
    [RESTART_LABEL]: mayRunOnce(namedService, deployTarget) ? UNLESS_COMPLETED : undefined,
    [CONTAINER_NAME_LABEL]: nameWithoutAlias(namedService, deployTarget),
    [STACK_ON_FAILURE_LABEL]: pausesStack(namedService, deployTarget) ? PAUSE : undefined,
    ...deploy?.labels,
    [AFTER_LABEL]: [...new Set([...needed, ...written])].join(',') || undefined,
  };
}

/** Whether the file asks for `failure_action: pause`. A spec cannot say that, because it is also its default. */
function pausesStack({ service }: NamedService, deployTarget: DeployTarget): boolean {
  return service.deploy?.update_config?.failure_action === PAUSE && managersRunSwarmd(deployTarget);
}

/**
 * Returns the value for the label `com.swarmkit.container-name`, or undefined if the service gets no such label.
 * `hasContainerName` finds a service by its `container_name`, for commands such as `docker inspect NAME`, and normally
 * reads that name from the network aliases. It needs the label where `container_name` gives no alias of its own: with
 * `network_mode`, or if the name equals the service's name.
 */
function nameWithoutAlias(namedService: NamedService, deployTarget: DeployTarget): string | undefined {
  const { container_name, network_mode } = namedService.service;
  const hasAlias = container_name !== namedService.name && network_mode === undefined;
  return hasAlias || isJob(namedService) || !managersRunSwarmd(deployTarget) ? undefined : container_name;
}

/**
 * Whether a task of the service that exits with 0 should stay stopped, as it would under Compose. That holds for a
 * service that is not a job and has no restart policy, unless a manager is stock.
 */
function mayRunOnce(namedService: NamedService, deployTarget: DeployTarget): boolean {
  const { restart, deploy } = namedService.service;
  if (restart !== undefined || deploy?.restart_policy !== undefined || isJob(namedService)) return false;
  return managersRunSwarmd(deployTarget);
}

/**
 * Translates `restart` into a restart policy. Without that key, a service that is not a job keeps the swarm's default,
 * and not Compose's `no`. With `no`, its task would never be replaced after the loss of a node.
 */
function restartPolicyOf(namedService: NamedService): object | undefined {
  const [kind, attempts] = namedService.service.restart?.split(':') ?? [];
  if (kind === 'no' || (kind === undefined && isJob(namedService))) return { condition: 'none' };
  if (isJob(namedService)) return { condition: 'on-failure', max_attempts: Number(attempts) || JOB_RETRIES };
  return kind === 'on-failure' ? { condition: kind, max_attempts: Number(attempts) || undefined } : undefined;
}

function resourcesOf({ deploy, cpus, mem_limit, mem_reservation, pids_limit }: ProjectService): object {
  const { limits = {}, reservations = {} } = deploy?.resources ?? {};
  return {
    limits: {
      cpus: (limits.cpus ?? cpus)?.toString(),
      memory: (limits.memory ?? mem_limit)?.toString(),
      pids: limits.pids ?? pids_limit,
    },
    reservations: {
      cpus: reservations.cpus?.toString(),
      memory: (reservations.memory ?? mem_reservation)?.toString(),
      generic_resources: reservations.generic_resources,
    },
  };
}
