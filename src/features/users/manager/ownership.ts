import {
  NAMESPACE_LABEL,
  stackOf,
  type AdoptedProject,
  type Annotations,
  type ProxySettings,
  type Service,
  type ServiceSpec,
  type User,
} from '../../../api/index.js';
import { oneOffOf } from '../../../specs/job-kinds.js';
import { CRON_OF_LABEL, DEFAULT_BACKUP_LABEL } from '../../../specs/labels.js';
import { by, type Objects, type ReadTransaction } from '../../../store/index.js';
import { adoptedProjects } from '../../adoption/model/adopted-projects.js';
import { backedUpBy } from '../../backups/model/index.js';
import { enteredBy } from '../../backups/model/job-author.js';
import { dataRecord } from '../../data/model/index.js';
import { storedSettings } from '../../proxy/model/index.js';
import { granted } from '../model/index.js';
import { usersOf } from './records.js';
import { notGranted } from './refusal.js';

export type NamedTable = 'service' | 'network' | 'secret' | 'config';
export type JudgedTable = NamedTable | 'task' | 'resource';

/** The objects that a decision depends on. */
export interface Facts {
  readonly get: ReadTransaction['get'];
  all<T extends JudgedTable>(table: T): readonly Objects[T][];
  /** Ignores the case, as the store does. */
  named<T extends NamedTable>(table: T, name: string): Objects[T] | undefined;
  /** The stack that a recorded volume belongs to. */
  stackOfVolume(volume: string): string | undefined;
  /** The Compose project that an admin has let the stack take over. */
  adopted(stack: string): AdoptedProject | undefined;
  proxy(): ProxySettings | undefined;
  users(): readonly User[];
  /** The service in whose container a backup job runs commands. */
  enteredBy(job: ServiceSpec): Service | undefined;
}

/** The user who makes a request, with the objects against which it is checked. */
export interface Requester {
  readonly user: User;
  readonly facts: Facts;
}

export function factsIn(tx: ReadTransaction): Facts {
  return {
    get: (table, id) => tx.get(table, id),
    stackOfVolume: (volume) => dataRecord(tx, volume)?.stack || undefined,
    all: (table) => tx.find(table, by.all()),
    named: (table, name) => tx.find(table, by.name(name))[0],
    adopted: (stack) => adoptedProjects.get(tx, stack),
    proxy: () => storedSettings(tx),
    users: () => usersOf(tx),
    enteredBy: (job) => enteredBy(tx, job),
  };
}

/** Whether an object has the label of one of the user's stacks, and that stack's prefix in its name. */
export function isOwn(user: User, annotations: Annotations | undefined): boolean {
  const stack = stackOf({ annotations }) ?? '';
  return granted(user, 'stacks').includes(stack) && annotations?.name.startsWith(`${stack}_`) === true;
}

/**
 * The annotations that decide who owns an object. A cron run or a one-off command has no stack label, and takes those
 * of its service. A default backup belongs to the stack of its volume.
 */
export function ownerOf(facts: Facts, annotations: Annotations | undefined): Annotations | undefined {
  if (annotations?.labels[DEFAULT_BACKUP_LABEL] !== undefined) return ownerOfBackup(facts, annotations);
  const service = oneOffOf(annotations);
  if (service !== undefined) return facts.named('service', service)?.spec?.annotations;
  const job = annotations?.labels[CRON_OF_LABEL];
  if (job === undefined || stackOf({ annotations }) !== undefined || !annotations?.name.startsWith(`${job}-`))
    return annotations;
  return facts.named('service', job)?.spec?.annotations;
}

function ownerOfBackup(facts: Facts, annotations: Annotations): Annotations {
  const job = facts.named('service', annotations.labels[CRON_OF_LABEL] ?? annotations.name);
  const stack = job && facts.stackOfVolume(backedUpBy(job) ?? '');
  if (stack === undefined) return annotations;
  return { ...annotations, name: `${stack}_${annotations.name}`, labels: { [NAMESPACE_LABEL]: stack } };
}

export function whyNotOwn(user: User, annotations: Annotations | undefined): string | undefined {
  if (isOwn(user, annotations)) return undefined;
  const stack = stackOf({ annotations });
  const stacks = granted(user, 'stacks');
  if (stack !== undefined)
    return stacks.includes(stack) ? `its name must begin with ${stack}_` : notGranted(user, 'stacks', stack);
  const [example = 'STACK'] = stacks;
  return `it is in no stack: it needs the label com.docker.stack.namespace=${example} and a name that begins with ${example}_, as docker stack deploy gives them`;
}

/** The stacks that have services, and are not granted to the user. */
export function otherStacks({ user, facts }: Requester): readonly string[] {
  const stacks = new Set(facts.all('service').flatMap(({ spec }) => stackOf(spec) ?? []));
  return [...stacks].filter((stack) => !granted(user, 'stacks').includes(stack));
}

/**
 * Whether a name belongs to one of the user's stacks, and not also to a longer-named one such as `shop_eu`.
 * @param isOpen whether the name is only a prefix, which any text may follow.
 */
export function isOwnName(requester: Requester, name: string, isOpen = false): boolean {
  const stack = granted(requester.user, 'stacks').find((each) => name.startsWith(`${each}_`));
  if (stack === undefined) return false;
  if (!isOpen && !name.includes('_', stack.length + 1)) return true;
  return !otherStacks(requester).some(
    (other) => other.length > stack.length && (name.startsWith(`${other}_`) || (isOpen && other.startsWith(name))),
  );
}
