import {
  isJob,
  isPaused,
  isRunnable,
  nameOf,
  nodeName,
  StopPhase,
  type Service,
  type StackServicesRequest,
  type Task,
} from '../../../api/index.js';
import { Code, refusal, SwarmError } from '../../../base/index.js';
import { tasksToHalt } from '../../../manager/orchestrator/slot.js';
import { oneOffOf, runOf } from '../../../specs/job-kinds.js';
import { memberOf } from '../../../specs/members.js';
import { stockManagers, stockManagersWords } from '../../../specs/node-programs.js';
import { isLive } from '../../../specs/replicas.js';
import { hasStopPhase, isHalted, resumed } from '../../../specs/stops.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { servicesOfStack } from '../../stacks/model/index.js';
import { hasOutlivedUpdate } from '../model/failed-updates.js';
import { selectServices, type Selection, type Verb } from '../model/verbs.js';

export interface VerbPlan extends Selection {
  /** Members of replicated groups keep their phase. An update restarts them, one at a time. */
  readonly rolling: readonly Service[];
}

/** The services of a request, each with its new phase. */
export function planVerb(tx: ReadTransaction, verb: Verb, { stack, serviceIds }: StackServicesRequest): VerbPlan {
  const all = servicesOfStack(tx, stack);
  if (all.length === 0) throw new SwarmError(Code.NOT_FOUND, `stack ${stack} not found: see swarmctl stack ls`);
  const named = serviceIds.map((id) => {
    const service = all.find((one) => one.id === id);
    if (service === undefined) throw new SwarmError(Code.NOT_FOUND, `stack ${stack} has no service ${id}`);
    return service;
  });
  const { services, notes } = selectServices(verb, all, named);
  if (verb !== 'start') checkManagers(tx, verb);
  const risks: string[] =
    verb === 'start' ? [] : services.flatMap((service) => failedUpdateRisk(tx, service, stack) ?? []);
  if (verb === 'restart' && risks[0] !== undefined) throw refusal(`nothing was restarted: ${risks[0]}`);
  if (verb === 'stop') risks.push(...services.flatMap((service) => waitingMemberRisk(tx, service, stack) ?? []));
  const jobs = verb === 'stop' ? unfinishedJobs(tx, named.length === 0 ? all : services) : [];
  const rolling = services.filter((one) => verb === 'restart' && memberOf(one) !== undefined && !hasStopPhase(one));
  return {
    services: services.map((one) => (rolling.includes(one) ? one : { ...one, stopPhase: phaseAfter(tx, verb, one) })),
    rolling,
    notes: [...notes, ...risks, ...jobs.map((job) => `job ${job} runs to its end; swarmctl service rm ${job} ends it`)],
  };
}

function phaseAfter(tx: ReadTransaction, verb: Verb, service: Service): StopPhase | undefined {
  if (verb === 'stop') return isHalted(service) ? StopPhase.STOPPED : StopPhase.STOP_QUEUED;
  if (verb === 'restart') return isHalted(service) ? StopPhase.START_QUEUED : StopPhase.RESTART_QUEUED;
  if (hasStopPhase(service)) return resumed(service).stopPhase;
  // As `docker compose start` does, also start a service whose tasks have failed.
  const tasks = tx.find('task', by.service(service.id));
  return !tasks.some(isRunnable) && tasksToHalt(service, tasks).length > 0 ? StopPhase.START_QUEUED : undefined;
}

function checkManagers(tx: ReadTransaction, verb: Exclude<Verb, 'start'>): void {
  const stock = stockManagers(tx.find('node', by.all())).map(nodeName);
  if (stock.length === 0) return;
  const otherwise = verb === 'stop' ? 'swarmctl service scale SERVICE=0' : 'swarmctl service restart SERVICE';
  throw refusal(
    `${stockManagersWords(stock)}, which ignores a ${verb} when it leads: switch to swarmd, or use ${otherwise}`,
  );
}

/** Warns if a restart would replace working tasks of the previous spec by those of a failed update. */
function failedUpdateRisk(tx: ReadTransaction, service: Service, stack: string): string | undefined {
  if (!hasOutlivedUpdate(service, tx.find('task', by.service(service.id)))) return undefined;
  return `${nameOf(service)} would start with the version whose update has failed: deploy a correction, or run swarmctl stack rollback ${stack}`;
}

/** Warns that a member of a replicated group does not come back in the version that it keeps while its update waits. */
function waitingMemberRisk(tx: ReadTransaction, service: Service, stack: string): string | undefined {
  const waits = (task: Task): boolean =>
    isLive(task) && task.wasHealthy === true && !sameProgram(service.spec?.task, task.spec);
  if (isPaused(service) || !tx.find('task', by.service(service.id)).some(waits)) return undefined;
  return `${nameOf(service)} would start with the new version, although its update waits for another member: if that version fails, run swarmctl stack rollback ${stack}`;
}

/** The names of the jobs among these services, and of their runs and one-off commands, that have not ended. */
function unfinishedJobs(tx: ReadTransaction, services: readonly Service[]): readonly string[] {
  const names = new Set(services.map(nameOf));
  return tx
    .find('service', by.all())
    .filter((job) => isJob(job) && names.has(runOf(job) ?? oneOffOf(job.spec?.annotations) ?? nameOf(job)))
    .filter(({ id }) => tx.find('task', by.service(id)).some(isLive))
    .map(nameOf);
}
