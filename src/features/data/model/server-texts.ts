import { isJob, nameOf, Rivalry, stackOf, type ServerWait } from '../../../api/index.js';
import { DATA_SHARED_LABEL } from './labels.js';
import type { DeclaredService } from './servers.js';

export const TWO_SERVERS = 'two servers on the same files destroy them';

/** Such as "the PostgreSQL files in volume shop_pg". */
export function filesText({
  database,
  source,
  isVolume,
}: Pick<ServerWait, 'database' | 'source' | 'isVolume'>): string {
  return `the ${database} files in ${isVolume ? 'volume' : 'directory'} ${source}`;
}

/** The status of a task that waits. */
export function waitText(wait: ServerWait): string {
  return `waits until ${wait.holder} has left ${filesText(wait)}, because ${TWO_SERVERS}`;
}

/**
 * What to do about a service that would be a second server. Whoever means both to run loses nothing by following it.
 * @param handOver how to let `second` take the place of `first`; empty if it cannot be its new name.
 */
export function secondServerRemedy(
  second: DeclaredService,
  first: DeclaredService,
  rivalry: Rivalry,
  handOver = `swarmctl service rm ${nameOf(first)}, which keeps the files`,
): string {
  const [name, unless] = [nameOf(second), unlessNoServer(second, rivalry)];
  if (isJob(second)) return `give ${name} a client as its command, or stop ${nameOf(first)} for as long as it runs`;
  if (second.id === first.id) return `keep one replica, also in its file: swarmctl service scale ${name}=1${unless}`;
  const rename =
    stackOf(second.spec) === stackOf(first.spec)
      ? handOver && `; if ${name} is only the new name of ${nameOf(first)}: ${handOver}`
      : '; to rename a stack, remove the old one before you deploy the new one';
  return `if both are meant to run, give ${name} a volume of its own${rename}${unless}`;
}

/** The last clause of a remedy. It is empty for a known server, whose files the label would destroy. */
export function unlessNoServer(service: DeclaredService, rivalry: Rivalry): string {
  if (rivalry === Rivalry.SERVERS) return '';
  return `; only if ${nameOf(service)} is no database server, give it the label ${DATA_SHARED_LABEL}=true`;
}
