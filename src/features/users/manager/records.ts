import { recordKind, UserSchema, type Resource, type User } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import type { CertifiedKey } from '../../../ca/index.js';
import {
  by,
  putInternalSecret,
  putResource,
  type ReadTransaction,
  type WriteTransaction,
} from '../../../store/index.js';

export const USER_KIND = { name: 'com.swarmkit.user', description: 'A user, for swarmctl user' };

const CA_NAME = 'com.swarmkit.users/ca';

const { resourceOf, recordIn: userIn } = recordKind(USER_KIND.name, UserSchema, ({ name }) => ({
  name: recordName(name),
}));

export function recordName(name: string): string {
  return `${USER_KIND.name}/${name}`;
}

export function userNamed(tx: ReadTransaction, name: string): User | undefined {
  const [resource] = tx.find('resource', by.name(recordName(name)));
  return resource && userIn(resource);
}

export function usersOf(tx: ReadTransaction): readonly User[] {
  return usersIn(tx.find('resource', by.resourceKind(USER_KIND.name)));
}

export function usersIn(resources: readonly Resource[]): User[] {
  return resources.flatMap((resource) => userIn(resource) ?? []).sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function putUser(tx: WriteTransaction, random: Random, user: User): void {
  putResource(tx, random, USER_KIND, resourceOf(user));
}

/** The CA comes with the first user, and stays. */
export function hasUserCa(tx: ReadTransaction): boolean {
  return tx.find('secret', by.name(CA_NAME)).length > 0;
}

export function userCa(tx: ReadTransaction): CertifiedKey | undefined {
  const [secret] = tx.find('secret', by.name(CA_NAME));
  if (secret === undefined) return undefined;
  const [cert = '', key = ''] = new TextDecoder().decode(secret.spec?.data).split(/(?=-----BEGIN PRIVATE KEY)/);
  return { cert, key };
}

/** Returns the CA that counts: another call may have been faster. */
export function ensureUserCa(tx: WriteTransaction, random: Random, fresh: CertifiedKey): CertifiedKey {
  const present = userCa(tx);
  if (present === undefined) putInternalSecret(tx, random, { name: CA_NAME, labels: {}, text: fresh.cert + fresh.key });
  return present ?? fresh;
}
