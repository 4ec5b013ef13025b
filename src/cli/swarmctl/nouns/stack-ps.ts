import { createdMs, nameOf, type Service, type Task } from '../../../api/index.js';
import { counted, shellWord } from '../../../base/index.js';
import { backedUpBy } from '../../../features/backups/model/index.js';
import { HiddenValues } from '../../../features/deployments/client/hidden-values.js';
import { cronRun } from '../../../features/jobs/manager/index.js';
import { isOfStack } from '../../../features/stacks/model/index.js';
import { runOf } from '../../../specs/job-kinds.js';
import { hasEndedItself, replicasOf } from '../../../specs/replicas.js';
import { nodeNames, volumeNames } from '../names.js';
import { lastState, portsText, reason, shownTasks } from '../pages/tasks.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';
import { listedTasks, type ListFlags } from './task.js';

const COLUMNS: readonly Column[] = [
  { title: 'Service', weight: 5 },
  { title: 'State', weight: 4 },
  { title: 'Node', weight: 3 },
  { title: 'Ports', weight: 1 },
  { title: 'Error', weight: 2 },
];

/** `stack ps`. A terminal gets the user's names, and of each cron job the last run. A pipe gets the full table. */
export async function listTasks(session: Session, stack: string, all: readonly Service[], flags: ListFlags) {
  const services = all.filter(({ spec }) => isOfStack(stack, spec?.annotations, all));
  const serviceIds = services.map(({ id }) => id);
  const listed = await session.control.listTasks({ filters: { serviceIds } }, session.call);
  const tasks = await new HiddenValues(stack).tasks(session, services, listed.tasks);
  const byService = Map.groupBy(tasks, ({ serviceId }) => serviceId);
  const present = (service: Service) => presentTasks(service, byService.get(service.id) ?? []);
  if (flags.all === true) return listedTasks(session, tasks, flags);
  const wantsFullTable = flags.quiet === true || session.flags.json || session.report.isVerbose;
  if (wantsFullTable || session.terminal.columns === undefined)
    return listedTasks(session, services.flatMap(present), { ...flags, all: true });
  const nodeIds = tasks.map(({ nodeId }) => nodeId);
  const nodes = await nodeNames(session, nodeIds);
  const rows: string[][] = [];
  let hiddenRuns = 0;
  for (const service of services.toSorted((a, b) => nameOf(a).localeCompare(nameOf(b)))) {
    const job = all.find((one) => nameOf(one) === runOf(service));
    const volume = job && backedUpBy(job);
    const state = job && cronRun(service, tasks).state;
    const hasLaterRun = services.some(
      (one) => job && runOf(one) === nameOf(job) && createdMs(one) > createdMs(service),
    );
    const isPast = hasLaterRun && state !== 'running';
    if (isPast && volume === undefined) hiddenRuns++;
    if (isPast || (volume !== undefined && state === 'complete')) continue;
    const name = volume ? `backup of ${volumeNames(all)(volume)}` : nameOf(job ?? service).replace(`${stack}_`, '');
    const own = shownTasks(present(service), true);
    for (const task of own) {
      const label = own.some(({ slot }) => slot > 1n) ? `${name}.${task.slot}` : name;
      const since = lastState(task, session.clock.nowMs()).toLowerCase();
      rows.push([label, since, nodes.get(task.nodeId) ?? task.nodeId, portsText(task), reason(task)]);
    }
  }
  await session.print(session.table(COLUMNS, rows));
  const command = `swarmctl stack ps ${shellWord(stack)} --all`;
  if (hiddenRuns > 0)
    await session.report.note(`not listed: ${counted(hiddenRuns, 'run')} of cron jobs; see ${command}`);
}

/** The tasks that should run. Where none does, also the one that ended last, which tells why. */
function presentTasks(service: Service, tasks: readonly Task[]): readonly Task[] {
  return replicasOf(service, tasks).flatMap(({ tasks: own, live, running }) => {
    const last = own.find((task) => !live.includes(task));
    if (live.length === 0 && last?.wasHalted === true) return [last];
    return running !== undefined || last === undefined || !hasEndedItself(last) ? live : [...live, last];
  });
}
