import { imageOfSpec, msFromTimestamp, type Secret, type ServiceSpec } from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { secretKind, secretText, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import type { RegistryCredentials } from './registry-auth.js';
import { prefixesOf } from './registry-prefix.js';

const LOGINS = secretKind('com.swarmkit.registry/', loginIn);

/** Has either credentials or a helper; the other fields are empty. */
export interface Login extends RegistryCredentials {
  readonly prefix: string;
  readonly helper: string;
  /** Why the last run of the helper failed. */
  readonly error: string;
}

export interface StoredLogin extends Login {
  /** Of its secret. Each `registry login` gives a new one. */
  readonly id: string;
  /** When a user logged in. */
  readonly createdAtMs: number;
  /** Also changes with the error. */
  readonly updatedAtMs: number;
}

/** Sorted by prefix. */
export function loginsOf(tx: ReadTransaction): readonly StoredLogin[] {
  return LOGINS.all(tx).sort((a, b) => (a.prefix < b.prefix ? -1 : 1));
}

/** The login of the first of these prefixes that has one. */
export function loginAt(tx: ReadTransaction, prefixes: readonly string[]): StoredLogin | undefined {
  return prefixes.flatMap((prefix) => LOGINS.get(tx, prefix) ?? [])[0];
}

export function loginForImage(tx: ReadTransaction, image: string): StoredLogin | undefined {
  return loginAt(tx, prefixesOf(image));
}

/** What would happen to the service's pulls while a stock manager leads. */
export function loginLosses(tx: ReadTransaction, spec: ServiceSpec | undefined): readonly string[] {
  const login = loginForImage(tx, imageOfSpec(spec?.task));
  return login === undefined ? [] : [`nodes pull without the login for ${login.prefix}`];
}

export function putLogin(tx: WriteTransaction, random: Random, login: Login): void {
  const { prefix, username, password, helper, error } = login;
  LOGINS.put(tx, random, prefix, password, { username, helper, error });
}

function loginIn(secret: Secret, prefix: string): StoredLogin {
  const { id, meta, spec } = secret;
  const { username = '', helper = '', error = '' } = spec?.annotations?.labels ?? {};
  const createdAtMs = msFromTimestamp(meta?.createdAt);
  const updatedAtMs = msFromTimestamp(meta?.updatedAt);
  return { id, prefix, username, password: secretText(secret), helper, error, createdAtMs, updatedAtMs };
}
