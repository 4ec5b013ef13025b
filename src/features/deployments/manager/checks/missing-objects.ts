import { serviceNetworks } from '../../../../api/index.js';
import { listOf } from '../../../../base/index.js';
import { referencesOf } from '../../../secret-versions/manager/index.js';
import { writtenServices, type Change, type Problem } from './change.js';

/**
 * Finds services that would refer to a secret, config or network that was removed. This matters for rollbacks: the
 * Control service checks the references of a new spec, but not those of the previous spec that a rollback restores.
 */
export function missingObjects(change: Change): readonly Problem[] {
  return writtenServices(change).flatMap(({ name, next }) => {
    const networks = serviceNetworks(next.spec).map(({ target }) => ({
      table: 'network' as const,
      id: target,
      name: target,
    }));
    const missing = [...referencesOf(next.spec), ...networks]
      .filter(({ table, id }) => change.tx.get(table, id) === undefined)
      .map((object) => `${object.table} ${object.name}`);
    if (missing.length === 0) return [];
    const text =
      `${name} would need the removed ${listOf(missing)}, so no task could start, even with a new one of that name: ` +
      'update or deploy the service with the earlier settings instead';
    return { service: name, text, isCertain: true };
  });
}
