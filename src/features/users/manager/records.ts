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

/** The CA comes with the first user, and stays. */
export const userCa = CA.get;

export function usersOf(tx: ReadTransaction): readonly User[] {
  return usersIn(tx.find('resource', by.resourceKind(USER_KIND.name)));
}

export function usersIn(resources: readonly Resource[]): User[] {
  return resources.flatMap((resource) => USERS.recordIn(resource) ?? []).sort((a, b) => (a.name < b.name ? -1 : 1));
}

/** Returns the CA that counts: another call may have been faster. */
export function ensureUserCa(tx: WriteTransaction, random: Random, fresh: CertifiedKey): CertifiedKey {
  const present = userCa(tx);
  if (present === undefined) CA.put(tx, random, '', fresh.cert + fresh.key);
  return present ?? fresh;
}
