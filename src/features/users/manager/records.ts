import {
  create,
  fromBinary,
  ResourceSchema,
  toBinary,
  UserSchema,
  type Resource,
  type User,
} from '../../../api/index.js';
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

const DECODED = new WeakMap<Resource, User | undefined>();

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

function userIn(resource: Resource): User | undefined {
  if (!DECODED.has(resource)) DECODED.set(resource, decoded(resource));
  return DECODED.get(resource);
}

/** Clients of the control socket can overwrite a resource with anything. */
function decoded({ payload, annotations, kind }: Resource): User | undefined {
  try {
    const user = fromBinary(UserSchema, payload?.value ?? new Uint8Array());
    return kind === USER_KIND.name && recordName(user.name) === annotations?.name ? user : undefined;
  } catch {
    return undefined;
  }
}

export function putUser(tx: WriteTransaction, random: Random, user: User): void {
  const payload = { typeUrl: UserSchema.typeName, value: toBinary(UserSchema, user) };
  putResource(tx, random, USER_KIND, create(ResourceSchema, { annotations: { name: recordName(user.name) }, payload }));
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
