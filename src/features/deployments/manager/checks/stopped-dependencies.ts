import { nameOf, stackOf, type Service } from '../../../../api/index.js';
import { argv, commandLine } from '../../../../base/index.js';
import { isCronJob } from '../../../../specs/job-kinds.js';
import { isStopped } from '../../../../specs/stops.js';
import { sameTaskSpec } from '../../../../specs/task-dirty.js';
import { by } from '../../../../store/index.js';
import { isCleared, upstreamOf } from '../../../start-order/model/index.js';
import { writtenServices, type Change, type Problem, type WrittenService } from './change.js';

/** Finds services that get new tasks, while a service that they depend on stays stopped. */
export function stoppedDependencies(change: Change): readonly Problem[] {
  if (!change.after.some(isStopped)) return [];
  // A deployment starts every stopped service that it declares, so those do not count. Such a service can still be
  // stopped in `after`, if the plan has refused its step for another reason.
  const staysStopped = (service: Service): boolean => isStopped(service) && !change.written.has(nameOf(service));
  const byName = new Map(change.after.map((service) => [nameOf(service), service]));
  return writtenServices(change).flatMap((written) => {
    const { name, next } = written;
    if (isStopped(next) || isCronJob(next)) return [];
    const stopped = upstreamOf(next, (one) => byName.get(one)).find(({ service }) => service && staysStopped(service));
    if (stopped === undefined) return [];
    const mustWait = !isCleared(next, () => change.tx.find('task', by.service(next.id)));
    if (!mustWait && !startsTasks(written)) return [];
    const start = commandLine(argv`swarmctl stack start ${stackOf(stopped.service?.spec) ?? ''} ${stopped.name}`);
    const text = `${name} ${mustWait ? 'would wait for' : 'depends on'} ${stopped.name}, which is stopped: first run ${start}`;
    return { service: name, text, isCertain: mustWait };
  });
}

function startsTasks({ old, next }: WrittenService): boolean {
  if (old === undefined || isStopped(old)) return true;
  return !sameTaskSpec(old.spec?.task, next.spec?.task) || replicasOf(next) > replicasOf(old);
}

function replicasOf({ spec }: Service): bigint {
  return spec?.mode.case === 'replicated' ? spec.mode.value.replicas : 0n;
}
