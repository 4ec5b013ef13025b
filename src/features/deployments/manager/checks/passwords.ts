import { isJob, nameOf, stackOf, type Service } from '../../../../api/index.js';
import { argv, commandLine, listOf } from '../../../../base/index.js';
import { isCronJob, isDeclared } from '../../../../specs/job-kinds.js';
import { firstStartVariablesOf, isForDatabase, passwordsOf } from '../../../data/model/passwords.js';
import { storedVariables } from '../../../variables/model/records.js';
import { isRollback, writtenServices, type Change, type Problem, type WrittenService } from './change.js';

interface ChangedPassword {
  readonly variable: string;
  readonly before: string;
  readonly after: string;
}

/** Warns if a service's password changes, while another service of its stack still has the old password. */
export function sharedPasswords(change: Change): readonly Problem[] {
  return writtenServices(change).flatMap((written) => {
    const { name, next } = written;
    const dropped = changedPasswords(written).filter(({ before }) => !hasPassword(next, before));
    if (dropped.length === 0) return [];
    const peers = change.after.filter((other) => stackOf(other.spec) === change.stack && runsAgain(other));
    const shared = dropped.filter(({ before }) => peers.some((other) => hasPassword(other, before)));
    if (shared.length === 0) return [];
    const stillUsing = peers.filter((other) => shared.some(({ before }) => hasPassword(other, before))).map(nameOf);
    const text =
      `${name} gets another password in ${listOf(shared.map(({ variable }) => variable))}, ` +
      `but the old one stays in ${listOf(stillUsing)}: if they must match, change them together`;
    return { service: name, text };
  });
}

/**
 * Warns if a client of a database gets a new password, but the database's service does not. It warns even if that
 * service's variables already have the new password, because a database reads them only at its first start.
 */
export function clientPasswords(change: Change): readonly Problem[] {
  const changed = writtenServices(change).flatMap((written) =>
    changedPasswords(written).map((password) => ({ ...password, client: written.next })),
  );
  if (changed.length === 0) return [];
  const databases = change.after.filter(
    ({ spec }) => stackOf(spec) === change.stack && firstStartVariablesOf(spec).size > 0,
  );
  // Skip two cases that other checks report: a database whose password changes too (`firstStartVariables`), and one
  // that still has the client's old password (`sharedPasswords`).
  const unchanged = databases.filter((database) => !changed.some(({ client }) => client === database));
  return changed.flatMap(({ client, variable, before, after }) => {
    if (databases.includes(client) || databases.some((database) => hasPassword(database, before))) return [];
    const holder = databases.find((database) => hasPassword(database, after));
    const affected = unchanged.filter((database) =>
      holder === undefined ? isForDatabase(variable) : database === holder,
    );
    if (affected.length === 0) return [];
    const text =
      `${nameOf(client)} gets another password in ${variable}: ` +
      `unless it is set already, set it in the database of ${affected.map(nameOf).join(' or ')}, with swarmctl task exec`;
    return { service: nameOf(client), text };
  });
}

/**
 * Warns if an update or rollback changes a password in a service, but not in the stack's stored variables or in `.env`.
 * The next deployment takes the password from there, and would undo the change.
 */
export function unsavedPasswords(change: Change): readonly Problem[] {
  const { kind, stack, tx } = change;
  if (kind === 'deployment' || stack === undefined) return [];
  const changed = writtenServices(change).flatMap((written) =>
    changedPasswords(written).map((password) => ({ ...password, service: written.name })),
  );
  const stored = changed.length === 0 ? [] : storedVariables(tx, stack);
  const unsaved = changed.filter(({ after }) => !stored.some(({ value }) => value === after));
  const service = unsaved[0]?.service;
  if (service === undefined) return [];
  const subject = `this ${kind} changes the password in ${listOf([...new Set(unsaved.map(({ variable }) => variable))])}`;
  const outdated = stored.filter(({ value }) => unsaved.some(({ before }) => before === value)).map(({ name }) => name);
  if (outdated.length > 0) {
    const set = commandLine(argv`swarmctl stack env set ${stack} ${outdated[0] ?? ''}`);
    const text = `${subject}, but not the stored ${listOf(outdated)}, so the next deployment undoes that: run ${set}`;
    return [{ service, text }];
  }
  // Only rollbacks get the warning about files. An update may come from `docker stack deploy`, which has just read
  // them.
  if (!isRollback(kind)) return [];
  return [{ service, text: `${subject}, but not your files, such as .env, nor the password that a database expects` }];
}

function changedPasswords({ old, next }: WrittenService): readonly ChangedPassword[] {
  const passwords = passwordsOf(next.spec);
  return [...passwordsOf(old?.spec)].flatMap(([variable, before]) => {
    const after = passwords.get(variable);
    return after === undefined || after === before ? [] : { variable, before, after };
  });
}

function hasPassword({ spec }: Service, password: string): boolean {
  return [...passwordsOf(spec).values()].includes(password);
}

/** Whether the service will start tasks again by itself. A plain job runs only when it is deployed. */
function runsAgain(service: Service): boolean {
  return isDeclared(service) && (!isJob(service) || isCronJob(service));
}
