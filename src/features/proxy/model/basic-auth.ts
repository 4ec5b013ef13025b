import { isAscii } from 'node:buffer';
import { createHash } from 'node:crypto';

import {
  containerLabelsOf,
  containerOfSpec,
  stackOf,
  unlessInternal,
  unlessWrong,
  type Secret,
  type SecretReference,
  type ServiceSpec,
} from '../../../api/index.js';
import { cached, cutAt, decodeText } from '../../../base/index.js';
import type { ReadTransaction } from '../../../store/index.js';
import { AUTH_LABEL, hasHostLabel } from './labels.js';

const USERS_MAX = 1_000;
/**
 * The password hashes that Traefik accepts. Traefik computes the hash for every request, so bcrypt's cost is at most
 * 12.
 */
const HASH = /^(\$2[abxy]\$(0[4-9]|1[0-2])\$[\w./]{53}|\$(apr)?1\$[\w./]{1,8}\$[\w./]{22}|\{SHA\}[\w+/]{27}=)$/;
const LIKE_A_HASH = /^(\$+\w+\$|\{\w+\})/;
/** What a DES hash looks like. A random password can look the same, so such a line only gets a warning. */
const LIKE_DES = /^(?=.*[a-z])(?=.+[A-Z])[./\dA-Za-z]{12}[.26AEIMQUYcgkosw]$/;

const cachedUsersIn = cached(usersIn);

/** The logins of a service's routes. */
export interface BasicAuth {
  /** Each as `NAME:HASH`. */
  readonly users: readonly string[];
  /**
   * Why the secret cannot be used, or empty. With a problem there are no users. The text never shows the secret's data.
   */
  readonly problem: string;
  readonly warning?: string | undefined;
}

/**
 * The name of the secret that the auth label refers to, or empty. The label counts on the container too, because a
 * stock leader may have stored it there.
 */
export function authSecretName(spec: ServiceSpec | undefined): string {
  if (!hasHostLabel(spec)) return '';
  return (spec?.annotations?.labels[AUTH_LABEL] || containerLabelsOf(spec?.task)[AUTH_LABEL] || '').trim();
}

/**
 * The logins of a service, or undefined if it has no auth label. The label can only name a secret that the service
 * mounts, so the rules for roles, versions, rollbacks and removal apply to it as to any other secret.
 */
export function basicAuthOf(tx: ReadTransaction, spec: ServiceSpec | undefined): BasicAuth | undefined {
  const name = authSecretName(spec);
  if (name === '') return undefined;
  const secret = unlessInternal(tx.get('secret', referenceTo(name, spec)?.secretId ?? ''));
  if (secret === undefined)
    return locked('the service has no secret of that name: list it under its secrets, or add it with --secret');
  return cachedUsersIn(secret);
}

/**
 * The service's mounted secret that has this file name or secret name. After a rollback, the secret's name has a
 * version, as in `shop_users.v1`.
 */
function referenceTo(name: string, spec: ServiceSpec | undefined): SecretReference | undefined {
  const references = containerOfSpec(spec?.task)?.secrets ?? [];
  const names = [name, `${stackOf(spec) ?? ''}_${name}`];
  return (
    references.find(({ target }) => [name, `/run/secrets/${name}`].includes(target.value?.name ?? '')) ??
    references.find(({ secretName }) => names.includes(secretName)) ??
    references.find(({ secretName }) => names.includes(secretName.replace(/\.v\d+$/, '')))
  );
}

function usersIn({ spec }: Secret): BasicAuth {
  if (spec?.driver?.name || spec?.templating?.name)
    return locked('the secret has a driver or a template: use a plain secret');
  // A secret has no data only in a client's copy of the swarm's state. It cannot be checked there, so no problem is
  // reported.
  if (spec === undefined || spec.data.length === 0) return locked('');
  // Stored secrets may be ASCII in UTF-16 without a byte-order mark, and nobody can change a secret.
  const bytes = isAscii(spec.data) ? spec.data.filter((byte) => byte !== 0) : spec.data;
  const text = unlessWrong(() => decodeText(bytes, 'the secret'));
  if (text === undefined) return locked('the secret is not text: save it as UTF-8');
  const users: string[] = [];
  let warning: string | undefined;
  for (const [at, line] of text.split('\n').entries()) {
    if (/^\s*(#|$)/.test(line)) continue;
    const [user, password = ''] = cutAt(line.trim(), ':');
    const place = `line ${at + 1} of the secret`;
    if (!/^[\p{L}\p{N}_.@+-]+$/u.test(user) || !/^\S/.test(password)) {
      return locked(
        `${place} must be USER:PASSWORD or a line from htpasswd; a user name has letters, digits and _ . @ + -`,
      );
    }
    if (LIKE_A_HASH.test(password) && !HASH.test(password)) {
      return locked(
        `${place} has an unsupported hash: use MD5, SHA-1, or bcrypt with a cost of up to 12, as from htpasswd -nB USER`,
      );
    }
    if (LIKE_DES.test(password))
      warning ??= `${place} looks like a DES hash, but counts as a plain password: use htpasswd -nB USER`;
    const hash = HASH.test(password) ? password : `{SHA}${createHash('sha1').update(password).digest('base64')}`;
    users.push(`${user}:${hash}`);
  }
  const isInRange = users.length > 0 && users.length <= USERS_MAX;
  return isInRange
    ? { users, problem: '', warning }
    : locked(`the secret must have 1 to ${USERS_MAX} lines of USER:PASSWORD`);
}

/** The result that lets nobody log in. */
function locked(problem: string): BasicAuth {
  return { users: [], problem };
}
