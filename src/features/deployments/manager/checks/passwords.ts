// The images of most databases read their passwords only at the first start, when the data directory is empty. The swarm
// cannot see which password a database has, so it takes the deployed one for it.
import {
  containerOfSpec,
  DataLoss_Kind,
  isJob,
  nameOf,
  stackOf,
  type DataLoss,
  type Secret,
  type Service,
} from '../../../../api/index.js';
import { cutAt, listOf } from '../../../../base/index.js';
import { isCronJob, isDeclared } from '../../../../specs/job-kinds.js';
import { lossOfKind, withLossId } from '../../../../specs/losses.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { ACCOUNT, accountDigest, accountOf, textIn } from '../../../data/model/accounts.js';
import { dataRecord, lastServer, programOf, servedFiles } from '../../../data/model/index.js';
import { firstStartVariablesOf, isForDatabase, passwordsOf } from '../../../data/model/passwords.js';
import { problemWith, writtenServices, type Change, type Problem, type WrittenService } from './change.js';
import { hasNeverRun } from './never-ran.js';
import { setPasswordCommand } from './password-commands.js';

/** Finds the changes after which a database would reject its clients: the server's account changes, or only a client's. */
export function lockouts(change: Change): readonly Problem[] {
  const written = writtenServices(change);
  const ofServers = written.flatMap((one) => changedAccounts(change, one));
  const isNamed = (server: Service): boolean => ofServers.some(({ service }) => service === nameOf(server));
  const hasNewPassword = written.some(({ old, next }) =>
    [...passwordsOf(old?.spec)].some(([variable, password]) => passwordsOf(next.spec).get(variable) !== password),
  );
  if (!hasNewPassword || change.stack === undefined) return ofServers;
  const services = change.after.flatMap((next) => {
    const name = nameOf(next);
    const counts = stackOf(next.spec) === change.stack && (change.written.has(name) || runsAgain(next));
    return counts ? { name, old: change.before.find(({ id }) => id === next.id), next } : [];
  });
  const servers = services.filter(({ next }) => isSeenWithClients(change, next, isNamed(next)));
  return [
    ...ofServers,
    ...servers.flatMap((server) => services.flatMap((client) => splitPasswords(change.tx, server, client))),
  ];
}

/** What the servers that read this secret at their first start lose if it gets other data. The swarm passes those on. */
export function lossesOfSecret(tx: ReadTransaction, old: Secret, data: Uint8Array): readonly DataLoss[] {
  if (textIn(data) === textIn(old.spec?.data)) return [];
  return tx
    .find('service', by.referencedSecret(old.id))
    .filter((server) => hasDatabase(tx, server))
    .flatMap((server) =>
      [...firstStartVariablesOf(server.spec)].flatMap(([variable, value]) =>
        value === old.id && ACCOUNT.test(variable) ? withLossId(accountLoss(server, server, variable), old.id) : [],
      ),
    );
}

function changedAccounts({ tx, before }: Change, { name, old, next }: WrittenService): readonly Problem[] {
  const files = servedFiles(next.spec);
  const account = accountOf(tx, next.spec);
  if (files === undefined || account.size === 0) return [];
  const servesTheFiles = ({ spec }: Service): boolean => {
    const own = servedFiles(spec);
    return own?.source === files.source && own.directory === files.directory;
  };
  // After a rename, another service has run the database on these files so far.
  const server = old !== undefined && servesTheFiles(old) ? old : before.find(servesTheFiles);
  if (server === undefined) return accountsAfterRemoval(tx, next, files.source);
  const earlier = accountOf(tx, server.spec);
  const changed = changedVariables(
    account,
    (key) => earlier.get(key)?.value,
    (value) => value,
  );
  if (changed.length === 0 || !hasDatabase(tx, server)) return [];
  return changed.map((variable) => problemWith(name, accountLoss(server, next, variable)));
}

/** Compares a server with the removed one that has left its database in the volume. */
function accountsAfterRemoval(tx: ReadTransaction, next: Service, volume: string): readonly Problem[] {
  const name = nameOf(next);
  const record = dataRecord(tx, volume);
  const earlier = record && lastServer(record)?.account;
  if (earlier === undefined || record?.isNew === true) return [];
  const account = accountOf(tx, next.spec);
  if (!Object.keys(earlier).some((key) => key.includes('PASSWORD'))) {
    // The record may be from before the digests, or the server has never started for want of a password.
    const variables = listOf([...account.values()].map(({ variable }) => variable));
    const text = `${name} reads ${variables} only at its first start, so its database keeps the values that it has had`;
    return [{ service: name, text }];
  }
  const changed = changedVariables(
    account,
    (key) => earlier[key],
    (value) => accountDigest(volume, value),
  );
  return changed.map((variable) => {
    const text = `${name} reads ${variable} only at its first start, and the database in volume ${volume} has had another value`;
    const remedy =
      'deploy with the earlier value, and change it afterwards; for an empty database, mount another volume';
    return problemWith(name, lossOfKind(DataLoss_Kind.SETTING, `${name}.${variable}`, text, remedy));
  });
}

/**
 * The variables of an account that differ from an earlier one.
 * @param comparable brings a value into the form in which `earlierOf` has it.
 */
function changedVariables(
  account: ReturnType<typeof accountOf>,
  earlierOf: (key: string) => string | undefined,
  comparable: (value: string) => string,
): readonly string[] {
  const user = earlierOf('POSTGRES_USER') ?? comparable('postgres');
  const defaults: Readonly<Record<string, string>> = { POSTGRES_USER: user, POSTGRES_DB: user };
  return [...account].flatMap(([key, { variable, value }]) =>
    comparable(value) === (earlierOf(key) ?? defaults[key]) ? [] : variable,
  );
}

function accountLoss(server: Service, next: Service, variable: string): DataLoss {
  const name = nameOf(next);
  const remedyCommand = setPasswordCommand(server, variable);
  const text = `${name} reads ${variable} only at its first start, so its database would not take the new value`;
  const remedy =
    remedyCommand === ''
      ? "keep the old value, or first make this change with the database's own client"
      : 'keep the old value, or first set the new one in the running database';
  return { ...lossOfKind(DataLoss_Kind.SETTING, `${name}.${variable}`, text, remedy), remedyCommand };
}

/** A server that has never started, as for want of a password, has no database yet, so its variables may still change. */
function hasDatabase(tx: ReadTransaction, server: Service): boolean {
  return Boolean(dataRecord(tx, servedFiles(server.spec)?.source ?? '')?.database) || !hasNeverRun(tx, server);
}

/**
 * Whether the service is a database server whose password must match that of its clients after this change. After the
 * change of a single service, the next update of the same `docker stack deploy` may bring the other side along. That
 * does not help a server that keeps the account of its first start.
 */
function isSeenWithClients({ kind }: Change, { spec }: Service, getsNewAccount: boolean): boolean {
  const readsOnce = firstStartVariablesOf(spec).size > 0;
  if (kind === 'update' || kind === 'rollback') return readsOnce && !getsNewAccount;
  const container = containerOfSpec(spec?.task);
  return readsOnce || (container !== undefined && programOf(container).serves !== undefined);
}

/** The passwords that a client has shared with a server, and shares no longer, although it logs in as before. */
function splitPasswords(tx: ReadTransaction, server: WrittenService, client: WrittenService): readonly Problem[] {
  if (client === server || loginOf(client.old) !== loginOf(client.next)) return [];
  const [served, used] = [servedPasswords(tx, server.next), passwordsOf(client.next.spec)];
  return [...passwordsOf(client.old?.spec)].flatMap(([variable, password]) => {
    const successors = [...servedPasswords(tx, server.old)].flatMap(([name, earlier]) =>
      earlier === password ? (served.get(name) ?? []) : [],
    );
    const now = used.get(variable);
    if (!isOfClient(variable) || now === undefined || successors.length === 0 || successors.includes(now)) return [];
    const text = `${client.name} would have another password in ${variable} than ${server.name}, which would lock it out`;
    const loss = lossOfKind(DataLoss_Kind.SETTING, `${client.name}.${variable}`, text, 'change both together');
    return problemWith(client.name, loss);
  });
}

/** A server's passwords. One in a secret is listed with its content too, because a client may have that in a variable. */
function servedPasswords(tx: ReadTransaction, server: Service | undefined): ReadonlyMap<string, string> {
  const ofAccount = [...accountOf(tx, server?.spec)].filter(([key]) => key.endsWith('PASSWORD'));
  return new Map([...ofAccount.map(([key, { value }]) => [key, value] as const), ...passwordsOf(server?.spec)]);
}

/** A client's variables for its databases, without the passwords. They change with the server or the user. */
function loginOf(service: Service | undefined): string {
  const passwords = passwordsOf(service?.spec);
  const variables = (containerOfSpec(service?.spec?.task)?.env ?? []).map((entry) => cutAt(entry, '='));
  return variables
    .filter(([name, value]) => isOfClient(name) && passwords.get(name) !== value && !name.endsWith('_FILE'))
    .map(([name, value = '']) => `${name}=${value.replace(/:[^:/@]*@|password=[^\s;&]*/i, '')}`)
    .sort()
    .join();
}

function isOfClient(variable: string): boolean {
  return isForDatabase(variable) || /REDIS|VALKEY/i.test(variable);
}

/** Whether the service will start tasks again by itself. A plain job runs only when it is deployed. */
function runsAgain(service: Service): boolean {
  return isDeclared(service) && (!isJob(service) || isCronJob(service));
}
