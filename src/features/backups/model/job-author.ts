// Decides whose rights a backup job has. A dump runs commands in the database's container. So a job written by a user
// with the role `deploy` may do only what that user, its author, could do with exec.
import { isDeepStrictEqual } from 'node:util';

import { containerOfSpec, nameOf, stackOf, type Service, type ServiceSpec } from '../../../api/index.js';
import { argv, Code, commandLine, isSwarmError } from '../../../base/index.js';
import { sameProgram } from '../../../specs/task-dirty.js';
import type { ReadTransaction } from '../../../store/index.js';
import { backedUpBy } from './backup-job.js';
import { serverOf } from './database-server.js';
import { AUTHOR_VARIABLE, authorOf, settingsOf } from './job-settings.js';
import { withContainer, type ServerAccess } from './restic-task.js';

/**
 * Checks whether a user may run commands in a service's containers. Returns the versions of the service's spec in whose
 * tasks the user may do so, or throws PermissionDenied.
 */
export type JudgeEntry = (tx: ReadTransaction, user: string, service: Service) => readonly bigint[];

/**
 * The service in whose container a backup job runs dumps. Undefined if the job only copies files, or if the spec is no
 * backup job.
 */
export function enteredBy(tx: ReadTransaction, spec: ServiceSpec): Service | undefined {
  const settings = backedUpBy({ spec }) === undefined ? undefined : settingsOf({ spec });
  const server = settings && serverOf(tx, settings.volume, stackOf(spec));
  return (settings?.dump ?? settings?.load ?? server?.program) === undefined ? undefined : server?.service;
}

/**
 * Finds the volume's server, and checks whether the job's author may run commands in it. Every dump and load calls this
 * function, so the author's current rights count.
 */
export function serverAccessOf(
  tx: ReadTransaction,
  volume: string,
  job: Service | undefined,
  judge: JudgeEntry | undefined,
): ServerAccess {
  const server = serverOf(tx, volume, stackOf(job?.spec));
  const author = authorOf(job?.spec);
  if (server === undefined || job === undefined || author === undefined) return { server };
  if (judge === undefined) return { server, refusal: `the permissions of user ${author} are not known` };
  try {
    return { server, specVersions: judge(tx, author, server.service) };
  } catch (error) {
    if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
    const adopt = commandLine(argv`docker service update --env-rm ${AUTHOR_VARIABLE} ${nameOf(job)}`);
    return {
      server,
      refusal: `${error.message}\nAn admin who trusts the job's commands and repository can run: ${adopt}`,
    };
  }
}

/**
 * The spec to store when a user with the role `deploy` writes a service. A backup job gets this user as its author,
 * whichever author the client has named. An admin's job stays the admin's if the user only starts it, or changes when
 * and where it runs.
 */
export function writtenBy(user: string, spec: ServiceSpec, old: ServiceSpec | undefined): ServiceSpec {
  const settings = settingsOf({ spec });
  if (settings === undefined || spec.task === undefined || authorOf(spec) === user) return spec;
  const isSame = isDeepStrictEqual(settings, settingsOf({ spec: old })) && sameProgram(spec.task, old?.task);
  if (isSame && authorOf(old) === undefined) return spec;
  const env = containerOfSpec(spec.task)?.env.filter((entry) => !entry.startsWith(`${AUTHOR_VARIABLE}=`)) ?? [];
  return { ...spec, task: withContainer(spec.task, { env: [`${AUTHOR_VARIABLE}=${user}`, ...env] }) };
}
