import { nameOf, stackOf, StopPhase, type Service } from '../api/index.js';
import { argv, commandLine } from '../base/index.js';

/** Whether a user has stopped the service, and nobody has started it since. Its tasks may not have ended yet. */
export function isStopped({ stopPhase }: Service): boolean {
  return stopPhase === StopPhase.STOP_QUEUED || stopPhase === StopPhase.STOPPED;
}

export function stoppedExcept(services: readonly Service[], others: readonly Service[]): readonly Service[] {
  return services.filter((service) => isStopped(service) && !others.some(({ id }) => id === service.id));
}

/** Whether no task of the service may run now. */
export function isHalted({ stopPhase }: Service): boolean {
  return stopPhase === StopPhase.STOPPED || stopPhase === StopPhase.START_QUEUED;
}

/** Whether the service is stopped, or anywhere in a restart. */
export function hasStopPhase({ stopPhase }: Service): boolean {
  return stopPhase !== undefined;
}

/** The service without its stop. It starts when its turn has come. */
export function resumed(service: Service): Service {
  if (!isStopped(service)) return service;
  return { ...service, stopPhase: isHalted(service) ? StopPhase.START_QUEUED : undefined };
}

/** For an update of the service, which does not start it. */
export function stopWarnings(service: Service): readonly string[] {
  if (!isStopped(service)) return [];
  const start = commandLine(argv`swarmctl stack start ${stackOf(service.spec) ?? ''} ${nameOf(service)}`);
  return [`service ${nameOf(service)} stays stopped until you run ${start}`];
}

/** For lists. Undefined for a service that is neither stopped nor restarting. */
export function stopText(service: Service, hasRunningTasks: boolean): string | undefined {
  if (isStopped(service)) return hasRunningTasks ? 'stopping' : 'stopped';
  if (!hasStopPhase(service)) return undefined;
  return hasRunningTasks ? 'restarting' : 'waiting to start';
}
