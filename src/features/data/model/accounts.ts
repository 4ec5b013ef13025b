// The account of a database server: the user, passwords and database name that its image reads only at its first start.
import { hash } from 'node:crypto';

import type { ServiceSpec } from '../../../api/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { firstStartVariablesOf } from './passwords.js';

/** Those of the variables of a first start that clients log in with. */
export const ACCOUNT = /_(PASSWORD(_HASH)?|USER(NAME)?|DB|DATABASE)(_FILE)?$/;

/** The values of a server's account, by keys that stay if a value moves into a secret or gets MariaDB's name. */
export function accountOf(
  tx: ReadTransaction,
  spec: ServiceSpec | undefined,
): ReadonlyMap<string, { readonly variable: string; readonly value: string }> {
  const entries = [...firstStartVariablesOf(spec)].flatMap(([variable, given]) => {
    const value = (variable.endsWith('_FILE') && textIn(tx.get('secret', given)?.spec?.data)) || given;
    const key = variable.replace(/_FILE$/, '').replace(/^MARIADB/, 'MYSQL');
    // An empty password is a loss of its own.
    return ACCOUNT.test(variable) && value !== '' ? [[key, { variable, value }] as const] : [];
  });
  return new Map(entries);
}

/** What a volume's record keeps of the account, so that a later server can be compared with one that is gone. */
export function accountDigests(
  tx: ReadTransaction,
  spec: ServiceSpec | undefined,
  volume: string,
): Record<string, string> {
  return Object.fromEntries([...accountOf(tx, spec)].map(([key, { value }]) => [key, accountDigest(volume, value)]));
}

/**
 * Users who may not see passwords can read records. So a digest has only 16 bits: it misses one change in 65,536, and
 * fits too many passwords to reveal one.
 */
export function accountDigest(volume: string, value: string): string {
  return hash('sha256', JSON.stringify([volume, value])).slice(0, 4);
}

/** A secret's data as the images read them, without the line ends at their end. */
export function textIn(data: Uint8Array | undefined): string {
  return new TextDecoder().decode(data).replace(/\n+$/, '');
}
