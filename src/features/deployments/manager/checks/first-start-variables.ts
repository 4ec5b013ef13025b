import { nameOf, stackOf, UpdateConfig_FailureAction, type Service, type ServiceSpec } from '../../../../api/index.js';
import { listOf } from '../../../../base/index.js';
import { dataRecord, lastServer, servedFiles } from '../../../data/model/index.js';
import { firstStartVariablesOf } from '../../../data/model/passwords.js';
import { stackSettings } from '../../../stacks/model/index.js';
import { isRollback, writtenServices, type Change, type Problem, type WrittenService } from './change.js';
import { hasNeverRun } from './never-ran.js';

/**
 * Warns if a change sets variables such as `POSTGRES_PASSWORD` to values that an existing database may not have.
 * Database images read these variables only at their first start, when the data directory is empty.
 */
export function firstStartVariables(change: Change): readonly Problem[] {
  return writtenServices(change).flatMap((written) =>
    warningsFor(written, change).map((text) => ({ service: written.name, text })),
  );
}

/**
 * The warnings for giving a secret new data: one for each database that reads the secret only at its first start. The
 * swarm passes the new data to all services that use the secret, but the database would keep its old password.
 */
export function firstStartSecretWarnings(services: readonly Service[], secretId: string): readonly string[] {
  return services.flatMap(({ spec }) => {
    const names = [...firstStartVariablesOf(spec)].flatMap(([name, value]) => (value === secretId ? name : []));
    return names.length === 0 ? [] : warningOf(spec, names);
  });
}

function warningsFor({ name, old, next }: WrittenService, change: Change): readonly string[] {
  const variables = firstStartVariablesOf(next.spec);
  const files = servedFiles(next.spec);
  if (files === undefined || variables.size === 0) return [];
  const servesTheFiles = ({ spec }: Service): boolean => {
    const own = servedFiles(spec);
    return own?.source === files.source && own.directory === files.directory;
  };
  // Find the service that has run the database on these files so far. After a rename, that is another service.
  const server = old !== undefined && servesTheFiles(old) ? old : change.before.find(servesTheFiles);
  if (server === undefined) {
    // No service runs the database now. If one did earlier, its variables are unknown, so warn of all variables.
    const record = dataRecord(change.tx, files.source);
    const hasDatabase = record !== undefined && lastServer(record) !== undefined;
    return hasDatabase ? [warningOf(next.spec, [...variables.keys()])] : [];
  }
  const earlier = firstStartVariablesOf(server.spec);
  const changed = [...variables.keys()].filter((one) => earlier.get(one) !== variables.get(one));
  if (changed.length === 0 || (hasNeverRun(change.tx, server) && !dataRecord(change.tx, files.source)?.database))
    return [];
  const rollback = `if this update fails, ${name} rolls back to the old ${listOf(changed)}, but its database does not`;
  return [warningOf(next.spec, changed), ...(rollsBackByItself(next, change) ? [rollback] : [])];
}

function warningOf(spec: ServiceSpec | undefined, variables: readonly string[]): string {
  return (
    `${nameOf({ spec })} reads ${listOf(variables)} only at its first start, so its database may lock its clients out: ` +
    'unless the database has the deployed value already, set it there too, with its own client in swarmctl task exec'
  );
}

function rollsBackByItself({ spec }: Service, { kind, stack, after }: Change): boolean {
  if (isRollback(kind)) return false;
  if (spec?.update?.failureAction === UpdateConfig_FailureAction.ROLLBACK) return true;
  return stackSettings(after.filter((service) => stackOf(service.spec) === stack))?.goesBack === true;
}
