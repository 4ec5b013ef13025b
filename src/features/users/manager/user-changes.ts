import {
  create,
  nodeMatches,
  parseConstraints,
  stackOf,
  timestampFromMs,
  UserChangeSchema,
  UserSchema,
  type AddUserRequest,
  type RenewUserRequest,
  type UpdateUserRequest,
  type User,
  type UserChange,
} from '../../../api/index.js';
import { Code, SwarmError, type Clock, type Random } from '../../../base/index.js';
import { certifyUser, createUserCa, parseCertificates, type CertifiedKey, type WebCrypto } from '../../../ca/index.js';
import { CONTAINERS_ABILITY, hasAbility } from '../../../specs/abilities.js';
import { isStock } from '../../../specs/node-programs.js';
import { previewWords } from '../../../specs/preview-tasks.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';
import { granted, hasPreviewGrant } from '../model/index.js';
import { withGrantedLimits } from '../model/preview-limits.js';
import { changedUser, checkDistinctPrefixes, checkUserName } from './grant.js';
import { ensureUserCa, putUser, userCa, userNamed, usersOf } from './records.js';

export interface ChangeDeps {
  readonly store: Store;
  readonly clock: Clock;
  readonly random: Random;
  readonly crypto: WebCrypto;
}

type Decide = (tx: ReadTransaction) => User;

export function addUser({ name, role, grant, csr }: AddUserRequest, deps: ChangeDeps): Promise<UserChange> {
  return storeCertified(csr, deps, (tx) => {
    checkUserName(name);
    if (userNamed(tx, name) === undefined) return checked(tx, create(UserSchema, { name }), { role, add: grant });
    const text = `user ${name} already exists: swarmctl user update changes its permissions, and user renew its certificate`;
    throw new SwarmError(Code.ALREADY_EXISTS, text);
  });
}

export function renewUser({ name, csr }: RenewUserRequest, deps: ChangeDeps): Promise<UserChange> {
  return storeCertified(csr, deps, (tx) => required(tx, name));
}

export function updateUser(request: UpdateUserRequest, deps: ChangeDeps): Promise<UserChange> {
  return storeUser(deps, (tx) => checked(tx, required(tx, request.name), request));
}

export function noSuchUser(name: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `user ${name} not found; see swarmctl user ls`);
}

/**
 * Signs a certificate, and stores the user. `decide` runs before and after the signing: a refused request must not
 * create the CA, and the store may change meanwhile.
 */
async function storeCertified(csr: string, deps: ChangeDeps, decide: Decide): Promise<UserChange> {
  const { store, crypto, random, clock } = deps;
  const { name } = store.view(decide);
  const signing = { crypto, random, nowMs: clock.nowMs() };
  const ca: CertifiedKey =
    store.view(userCa) ??
    (await createUserCa(signing).then((fresh) => store.update((tx) => ensureUserCa(tx, random, fresh))));
  const certificate = await certifyUser(ca, name, csr, signing);
  const [{ native, notAfterMs }] = parseCertificates(certificate, 'the new certificate');
  const proof = { fingerprint: native.fingerprint256, expires: timestampFromMs(notAfterMs) };
  return { ...(await storeUser(deps, (tx) => ({ ...decide(tx), ...proof }))), certificate, caCertificate: ca.cert };
}

function storeUser({ store, random }: ChangeDeps, decide: Decide): Promise<UserChange> {
  return store.update((tx) => {
    const user = decide(tx);
    putUser(tx, random, user);
    const warnings = user.role === 'deploy' ? [...grantWarnings(tx, user), ...limitWarnings(tx, user)] : [];
    return create(UserChangeSchema, { user, warnings });
  });
}

function required(tx: ReadTransaction, name: string): User {
  const user = userNamed(tx, name);
  if (user === undefined) throw noSuchUser(name);
  return user;
}

function checked(tx: ReadTransaction, old: User, change: Parameters<typeof changedUser>[1]): User {
  const user = changedUser(old, change);
  const others = usersOf(tx).filter(({ name }) => name !== old.name);
  const added = granted(user, 'stacks').filter((stack) => !granted(old, 'stacks').includes(stack));
  checkDistinctPrefixes(added, [
    ...[user, ...others].flatMap((each) => granted(each, 'stacks')),
    ...tx.find('service', by.all()).flatMap(({ spec }) => stackOf(spec) ?? []),
  ]);
  return user;
}

function limitWarnings(tx: ReadTransaction, user: User): string[] {
  const unlimited = tx.find('service', by.all()).flatMap(({ spec }) => {
    const stack = stackOf(spec) ?? '';
    return spec !== undefined && hasPreviewGrant(user, stack) && withGrantedLimits(tx, spec) !== spec ? stack : [];
  });
  const warnings: string[] = [];
  if (unlimited.length > 0)
    warnings.push(`the limits apply to ${previewWords([...new Set(unlimited)])} only from the next deployment on`);
  const constraint = user.grant?.previewConstraint;
  const hasNoNode =
    constraint !== undefined &&
    !tx.find('node', by.all()).some((node) => nodeMatches(parseConstraints([constraint]), node));
  if (hasNoNode) warnings.push(`no node meets ${constraint} yet, so new tasks of these previews will wait`);
  return warnings;
}

function grantWarnings(tx: ReadTransaction, user: User): string[] {
  const missing = (['network', 'secret', 'config'] as const).flatMap((table) =>
    granted(user, `${table}s`)
      .filter((name) => tx.find(table, by.name(name))[0]?.spec?.annotations?.name !== name)
      .map((name) => `there is no ${table} named ${name} yet`),
  );
  const open = tx.find('node', by.all()).find((node) => !isStock(node) && !hasAbility(node, CONTAINERS_ABILITY))
    ?.description?.hostname;
  if (open === undefined) return missing;
  return [
    ...missing,
    `nodes such as ${open} run tasks as processes, without a container: ${user.name} can take them over`,
  ];
}
