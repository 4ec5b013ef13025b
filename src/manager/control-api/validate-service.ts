import {
  EndpointSpec_ResolutionMode,
  PortConfig_PublishMode,
  ServiceSpecSchema,
  type EndpointSpec,
  type ServiceSpec,
  type TaskSpec,
  type UpdateConfig,
} from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { missing } from './errors.js';
import { checkKnownValues } from './known-values.js';
import { validateAnnotations } from './validate-annotations.js';
import { validateNotNegative } from './validate-duration.js';
import { validateTaskSpec } from './validate-task.js';

/** Largest count that stock managers can store, as they use signed 64-bit numbers. */
const COUNT_MAX = 2n ** 63n - 1n;

/** Maximum number of tasks of one service. Managers hold all of them in memory; a million are known to fit. */
const TASKS_MAX = 1_000_000n;

const PORT_MAX = 65_535;

/** Checks a service spec without looking at the cluster. */
export function validateServiceSpec(
  spec: ServiceSpec | undefined,
  checkTemplate?: (spec: TaskSpec) => string | undefined,
): asserts spec is ServiceSpec {
  if (spec === undefined) throw missing('spec');
  validateAnnotations(spec.annotations);
  validateTaskSpec(spec.task, checkTemplate);
  validateMode(spec.mode);
  if (isJob(spec) && spec.update !== undefined) throw invalid('Jobs may not have an update config');
  validateUpdate('update', spec.update);
  validateUpdate('rollback', spec.rollback);
  validateEndpoint(spec.endpoint);
  checkKnownValues(ServiceSpecSchema, spec);
}

/** Whether the spec describes a job, replicated or global. */
export function isJob(spec: ServiceSpec): boolean {
  return spec.mode.case === 'replicatedJob' || spec.mode.case === 'globalJob';
}

function validateMode(mode: ServiceSpec['mode']): void {
  switch (mode.case) {
    case 'replicated':
      if (mode.value.replicas > COUNT_MAX) throw invalid('Number of replicas must be non-negative');
      return validateTasks('Number of replicas', mode.value.replicas);
    case 'replicatedJob':
      if (mode.value.maxConcurrent > COUNT_MAX) {
        throw invalid('Maximum concurrent jobs must not be negative');
      }
      if (mode.value.totalCompletions > COUNT_MAX) throw invalid('Total completed jobs must not be negative');
      return validateTasks('Total completed jobs', mode.value.totalCompletions);
    case 'global':
    case 'globalJob':
      return;
    case undefined:
      throw invalid('Unrecognized service mode');
  }
}

function validateTasks(what: string, count: bigint): void {
  if (count > TASKS_MAX) throw invalid(`${what} must be at most ${TASKS_MAX}, not ${count}`);
}

function validateUpdate(which: 'update' | 'rollback', update: UpdateConfig | undefined): void {
  if (update === undefined) return;
  validateNotNegative(`${which}.delay`, update.delay, `TaskSpec: ${which}-delay cannot be negative`);
  validateNotNegative(`${which}.monitor`, update.monitor, `TaskSpec: ${which}-monitor cannot be negative`);
  // Written so that NaN is refused too.
  if (!(update.maxFailureRatio >= 0 && update.maxFailureRatio <= 1)) {
    throw invalid(`TaskSpec: ${which}-maxfailureratio cannot be less than 0 or bigger than 1`);
  }
}

function validateEndpoint(endpoint: EndpointSpec | undefined): void {
  const published = new Set<string>();
  for (const port of endpoint?.ports ?? []) {
    validatePort('published', port.publishedPort);
    validatePort('target', port.targetPort);
    // The routing mesh balances on a virtual IP, which a service in DNS round-robin mode does not have.
    if (endpoint?.mode === EndpointSpec_ResolutionMode.DNSRR && port.publishMode === PortConfig_PublishMode.INGRESS) {
      throw invalid("EndpointSpec: port published with ingress mode can't be used with dnsrr mode");
    }
    if (port.publishedPort === 0) continue;
    const key = `${port.publishedPort}/${port.protocol}`;
    if (published.has(key)) throw invalid('EndpointSpec: duplicate published ports provided');
    published.add(key);
  }
}

function validatePort(which: 'published' | 'target', port: number): void {
  if (port > PORT_MAX) throw invalid(`EndpointSpec: ${which} port ${port} is not between 0 and ${PORT_MAX}`);
}
