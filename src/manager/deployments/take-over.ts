import {
  DeployedService_Change,
  DeployedService_State,
  isInTheWay,
  upstreamOf,
  type DeclaredStack,
} from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { by, deploymentsOf, type ReadTransaction } from '../../store/index.js';
import { itemName, itemsToWrite, undeclared } from './items.js';

const { CREATED, UPDATED } = DeployedService_Change;

/**
 * A service that only the running deployment has would stay behind, and would start after the job of the other file.
 * Its code would then run without its own migration.
 */
export function checkTakeOver(tx: ReadTransaction, stack: string, declared: DeclaredStack): void {
  const running = deploymentsOf(tx, stack).findLast(isInTheWay);
  if (running === undefined) return;
  const items = itemsToWrite(tx, stack, declared);
  const left = new Set(undeclared(tx, stack, items));
  const written = new Set(items.filter(({ object }) => object.case === 'service').map(itemName));
  const unfinished = running.services.filter(({ state }) => state !== DeployedService_State.DONE);
  const replaced = new Set(unfinished.filter(({ name, isJob }) => isJob && written.has(name)).map(({ name }) => name));
  for (const { name, serviceId, change } of unfinished) {
    const own = [CREATED, UPDATED].includes(change) && left.has(name) ? tx.get('service', serviceId) : undefined;
    if (own === undefined) continue;
    const job = upstreamOf(own, (one) => tx.find('service', by.name(one))[0]).find((one) => replaced.has(one.name));
    if (job === undefined) continue;
    throw new SwarmError(
      Code.FAILED_PRECONDITION,
      `nothing was changed: ${name} is not in the file, and would start after another version of job ${job.name} ` +
        'than it was deployed with: add --prune, which removes it, or deploy without --take-over',
    );
  }
}
