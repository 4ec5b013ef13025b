import { isJob, nameOf, Rivalry, stackOf, type PlainServer, type ServerWait } from '../../../api/index.js';
import { argv, remedy, type Remedy } from '../../../base/index.js';
import { DATA_SHARED_LABEL } from './labels.js';
import type { DeclaredService } from './servers.js';

/** The reason that every message gives for refusing a second database server on the same files. */
export const TWO_SERVERS = 'two servers on the same files corrupt them';

/** Names the files of a database in a message, such as "the PostgreSQL files in volume shop_pg". */
export function filesText({
  database,
  source,
  isVolume,
}: Pick<ServerWait, 'database' | 'source' | 'isVolume'>): string {
  return `the ${database && `${database} `}files in ${isVolume ? 'volume' : 'directory'} ${source}`;
}

/** The status message of a task that waits until another database server has stopped using its files. */
export function waitText(wait: ServerWait): string {
  return `waits until ${wait.holder} has left ${filesText(wait)}, because ${TWO_SERVERS}`;
}

/** Says why a container outside the swarm may not start on a service's database, and what the user can do. */
export function plainServerRefusal(server: PlainServer): string {
  const { container, service, stack, rivalry } = server;
  const { action } = remedy(
    stack !== '' && remedy('to update the project, run this on a manager:', argv`swarmctl stack deploy ${stack}`),
    `to run the container instead, first ${stack === '' ? 'stop the service' : 'remove the stack'}, which keeps the files:`,
    stack === '' ? argv`swarmctl service scale ${`${service}=0`}` : argv`swarmctl stack rm ${stack}`,
    rivalry !== Rivalry.SERVERS &&
      `only if ${container} is not a database server, give it the label ${DATA_SHARED_LABEL}=true`,
  );
  return `container ${container} cannot start: service ${service} has ${filesText(server)}, and ${TWO_SERVERS}; ${action}`;
}

/** Says why a container outside the swarm may not start on an outdated copy, and what the user can do. */
export function outdatedCopyRefusal(server: PlainServer): string {
  const { container, movedTo } = server;
  const { action } = remedy(
    'to go back to Compose with the current data, run this on a manager:',
    argv`swarmctl stack rm --to-compose STACK`,
    `to serve the old files, give the container the label ${DATA_SHARED_LABEL}=true`,
  );
  return `container ${container} cannot start: ${filesText(server)} are outdated, because they have moved to ${movedTo}; ${action}`;
}

/**
 * The advice for the service `second`, which would be a second database server on the files of `first`. The advice is
 * safe to follow even if both services are meant to run.
 * @param handOver the advice on how `second` can replace `first`. It is empty if `second` cannot be the new name of
 * `first`. If it is undefined, the advice is to remove `first`.
 */
export function secondServerRemedy(
  second: DeclaredService,
  first: DeclaredService,
  rivalry: Rivalry,
  handOver?: string,
): Remedy {
  const name = nameOf(second);
  const old = nameOf(first);
  const labelAdvice = sharedLabelAdvice(second, rivalry);
  if (isJob(second)) return remedy(`give ${name} a client as its command, or stop ${old} for as long as it runs`);
  if (second.id === first.id)
    return remedy('keep one replica, also in its file:', argv`swarmctl service scale ${`${name}=1`}`, labelAdvice);
  const own = `if both are meant to run, give ${name} a volume of its own`;
  if (stackOf(second.spec) !== stackOf(first.spec))
    return remedy(own, 'to rename a stack, remove the old one before you deploy the new one', labelAdvice);
  const renamed = `if ${name} is only the new name of ${old}:`;
  if (handOver !== undefined) return remedy(own, handOver !== '' && `${renamed} ${handOver}`, labelAdvice);
  return remedy(own, renamed, argv`swarmctl service rm ${old}`, 'that keeps the files', labelAdvice);
}

/**
 * The advice to give the service the label `com.swarmkit.data.shared`, which lets it run beside the database server.
 * Undefined if the service is known to be a database server too, because the label would let it corrupt the files.
 */
export function sharedLabelAdvice(service: DeclaredService, rivalry: Rivalry): string | undefined {
  if (rivalry === Rivalry.SERVERS) return undefined;
  return `only if ${nameOf(service)} is not a database server, give it the label ${DATA_SHARED_LABEL}=true`;
}
