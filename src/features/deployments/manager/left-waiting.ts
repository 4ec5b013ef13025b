import {
  DeployedService_Change,
  DeployedService_State,
  isJob,
  nameOf,
  PlannedStep_Action,
  type DeclaredStack,
  type PlannedStep,
  type StoreSnapshot,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { waitOf } from '../../../specs/waits.js';
import type { ReadTransaction } from '../../../store/index.js';
import { upstreamOf } from '../../start-order/model/index.js';
import { storedUpstreamOf } from '../../start-order/model/stored-upstream.js';
import { deploymentsOf, isInTheWay } from '../../stacks/model/index.js';
import { itemName, itemsToWrite, undeclared } from './items.js';

const { CREATED, UPDATED } = DeployedService_Change;

// This file is about one hazard. Without --prune, a service stays although the new file no longer declares it. If that
// service still waits for a job, such as a migration, and the file changes the job, then the service starts after the
// job's new version. Its code may then run without the migration that it was deployed with.

/**
 * Returns the plan's warning if the undeclared service `name` waits for a job that the plan updates, and '' otherwise.
 * It is only a warning, because the user may deploy a file with only the corrected job on purpose.
 */
export function leftWaiting(name: string, { services, tasks }: StoreSnapshot, steps: readonly PlannedStep[]): string {
  const own = services.find((service) => nameOf(service) === name);
  const ownTasks = tasks.filter(({ serviceId }) => serviceId === own?.id);
  if (own === undefined || waitOf(own, ownTasks) === undefined) return '';
  const isReplaced = (job: string): boolean =>
    steps.some((step) => step.name === job && step.action === PlannedStep_Action.UPDATE);
  // The wait names only the first obstacle, such as the database before the migration.
  const job = upstreamOf(own, (one) => services.find((service) => nameOf(service) === one)).find(
    ({ name, service }) => service !== undefined && isJob(service) && isReplaced(name),
  );
  return job === undefined ? '' : `it waits for job ${job.name}, and will start after this version of it`;
}

/**
 * Refuses a deployment with `--replace-running` if it replaces an unfinished job of the running deployment, and neither
 * declares nor removes a service that waits for that job.
 */
export function checkTakeOver(tx: ReadTransaction, stack: string, declared: DeclaredStack): void {
  const running = deploymentsOf(tx, stack).findLast(isInTheWay);
  if (running === undefined) return;
  const items = itemsToWrite(tx, stack, declared);
  const left = new Set(undeclared(tx, stack, items));
  const written = new Set(items.filter(({ object }) => object.case === 'service').map(itemName));
  const unfinished = running.services.filter(({ state }) => state !== DeployedService_State.DONE);
  const replaced = new Set(unfinished.filter((one) => one.isJob && written.has(one.name)).map(({ name }) => name));
  for (const { name, serviceId, change } of unfinished) {
    const own = [CREATED, UPDATED].includes(change) && left.has(name) ? tx.get('service', serviceId) : undefined;
    if (own === undefined) continue;
    const job = storedUpstreamOf(tx, own).find((one) => replaced.has(one.name));
    if (job === undefined) continue;
    throw refusal(
      `nothing was changed: ${name} is not in the file, and would start after another version of job ${job.name} ` +
        'than it was deployed with: add --prune, which removes it, or deploy without --replace-running',
    );
  }
}
