import type { Resource, User } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import type { CertifiedKey } from '../../../ca/index.js';
import { by, secretKind, secretText, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { USER_KIND, USERS } from '../model/user-records.js';

const CA = secretKind('com.swarmkit.users/ca', (secret): CertifiedKey => {
  const [cert = '', key = ''] = secretText(secret).split(/(?=-----BEGIN PRIVATE KEY)/);
  return { cert, key };
});

export const { nameFor: recordName, get: userNamed, put: putUser } = USERS;

/** The CA of the users' certificates. It is created with the first user, and never removed. */
export const userCa = CA.get;

export function usersOf(tx: ReadTransaction): readonly User[] {
  return usersIn(tx.find('resource', by.resourceKind(USER_KIND.name)));
}

export function usersIn(resources: readonly Resource[]): User[] {
  return resources.flatMap((resource) => USERS.recordIn(resource) ?? []).sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Stores the CA unless a concurrent call has stored one. Returns the stored CA. */
export function ensureUserCa(tx: WriteTransaction, random: Random, fresh: CertifiedKey): CertifiedKey {
  const existing = userCa(tx);
  if (existing === undefined) CA.put(tx, random, '', fresh.cert + fresh.key);
  return existing ?? fresh;
}
