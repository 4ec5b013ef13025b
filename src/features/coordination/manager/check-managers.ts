import { NodeRole, nodeName } from '../../../api/index.js';
import { listOf, refusal } from '../../../base/index.js';
import { awaitsUpgrade, stockManagers, stockManagersWords } from '../../../specs/node-programs.js';
import { by, type ReadTransaction } from '../../../store/index.js';

/** Refuses `what` if a manager would ignore the terms of writes once it leads. */
export function checkManagers(tx: ReadTransaction, what: string): void {
  const managers = tx.find('node', by.role(NodeRole.MANAGER));
  const stock = stockManagers(managers).map(nodeName);
  if (stock.length > 0) {
    throw refusal(
      `${what} needs swarmd on every manager, and ${stockManagersWords(stock)}: switch to swarmd, or demote`,
    );
  }
  const old = managers.filter(awaitsUpgrade).map(nodeName);
  if (old.length > 0) throw refusal(`${what} needs this release on every manager: upgrade ${listOf(old)}`);
}
