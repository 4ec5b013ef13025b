import {
  create,
  parseConstraints,
  UserGrantSchema,
  type UpdateUserRequest,
  type User,
  type UserGrant,
} from '../../../api/index.js';
import { errorText, invalid } from '../../../base/index.js';
import { withoutPins } from '../../../specs/data-pin.js';
import { SOCKET_USER } from '../../audit/manager/index.js';
import { hostName } from '../../proxy/model/index.js';
import {
  GRANT_FLAGS,
  GRANT_LISTS,
  granted,
  hasRole,
  USER_ROLES,
  type GrantList,
  type UserRole,
} from '../model/index.js';

const USER_NAME = /^[a-z0-9][\w.@-]{0,63}$/i;
export const OBJECT_NAME = /^[a-z0-9][\w.-]{0,254}$/i;
export const PREVIEWS = /^[a-z0-9][a-z0-9-]{0,38}\*$/;
const PORT_MAX = 65_535;

/** The lowest memory limit of a container. Source: Docker Engine. */
const MEMORY_BYTES_MIN = 6n << 20n;

/** The most items in a list of a grant. Every request of the user searches these lists. */
const LIST_LENGTH_MAX = 256;

export function checkUserName(name: string): void {
  if (name.toLowerCase() === SOCKET_USER) throw invalid(`name ${name}: the audit log uses it; choose another`);
  if (USER_NAME.test(name)) return;
  throw invalid(`name ${JSON.stringify(name)}: must be up to 64 letters, digits and . _ @ -, such as ci`);
}

/**
 * Returns the user with the change applied.
 * @throws SwarmError InvalidArgument that names the flag.
 */
export function changedUser(old: User, change: Pick<UpdateUserRequest, 'role' | 'add' | 'remove'>): User {
  const role = change.role || old.role;
  if (!USER_ROLES.includes(role as UserRole)) throw invalid(`--role: must be one of ${USER_ROLES.join(', ')}`);
  const grant = create(UserGrantSchema);
  for (const list of GRANT_LISTS) {
    const flag = `--${GRANT_FLAGS[list]}`;
    const existing = granted(old, list);
    const added = change.add?.[list].map((text) => itemOf(list, text)) ?? [];
    const removed = change.remove?.[list].map((text) => itemOf(list, text)) ?? [];
    const absent = removed.find((item) => !existing.includes(item));
    if (absent !== undefined) throw invalid(`${flag}-rm ${absent}: ${old.name} has ${existing.join(', ') || 'none'}`);
    if (role === 'deploy')
      grant[list] = [...new Set([...existing.filter((item) => !removed.includes(item)), ...added])];
    else if (added.length > 0)
      throw invalid(`${flag}: only for --role deploy; the role ${role} covers the whole swarm`);
    if (grant[list].length > LIST_LENGTH_MAX) throw invalid(`${flag}: at most ${LIST_LENGTH_MAX} are allowed`);
  }
  if (role === 'deploy' && grant.stacks.length + grant.previews.length === 0) {
    throw invalid(
      `the role deploy needs a stack: add --stack${old.role === '' ? '' : '-add'} NAME, or use --role view`,
    );
  }
  return { ...old, role, grant: withPreviewLimits(grant, old.grant, change.add) };
}

/** The limits stay until they are changed, or the last pattern of previews is removed. */
function withPreviewLimits(grant: UserGrant, old: UserGrant | undefined, given: UserGrant | undefined): UserGrant {
  if (grant.previews.length === 0) {
    if (!given?.previewMemoryBytes && !given?.previewConstraint) return grant;
    throw invalid("--preview-memory, --preview-constraint: only for a user with previews, such as 'shop-pr-*'");
  }
  const memoryBytes = given?.previewMemoryBytes ?? old?.previewMemoryBytes ?? 0n;
  const constraint = (given?.previewConstraint ?? old?.previewConstraint ?? '').trim();
  if (memoryBytes !== 0n && memoryBytes < MEMORY_BYTES_MIN)
    throw invalid('--preview-memory: must be at least 6m, such as 512m, or none');
  if (constraint !== '') checkConstraint(constraint);
  return {
    ...grant,
    ...(memoryBytes !== 0n && { previewMemoryBytes: memoryBytes }),
    ...(constraint !== '' && { previewConstraint: constraint }),
  };
}

function checkConstraint(constraint: string): void {
  const where = `--preview-constraint ${JSON.stringify(constraint)}`;
  try {
    parseConstraints([constraint]);
  } catch (error) {
    throw invalid(`${where}: ${errorText(error)}: write one such as node.labels.previews==true, or none`);
  }
  // The leader would mistake this constraint for one that it has added to pin a task, and remove it.
  if (withoutPins([constraint]).length === 0) throw invalid(`${where}: write node.id in lowercase`);
}

function itemOf(list: GrantList, given: string): string {
  const text = given.trim();
  const where = `--${GRANT_FLAGS[list]} ${JSON.stringify(given)}`;
  if (list === 'ports') {
    const [first, last] = rangeOf(text);
    if (first >= 1 && first <= last && last <= PORT_MAX) return first === last ? `${first}` : `${first}-${last}`;
    throw invalid(`${where}: must be a port or a range from 1 to ${PORT_MAX}, such as 8000-8099, without a protocol`);
  }
  if (list === 'hosts') {
    const name = hostName(text);
    if (name !== undefined) return name;
    throw invalid(`${where}: must be a host name without port and path, or all below one, such as *.example.org`);
  }
  if (list === 'previews') {
    if (PREVIEWS.test(text)) return text;
    throw invalid(`${where}: must be lowercase letters, digits and "-" with a star at the end, such as 'shop-pr-*'`);
  }
  if (!OBJECT_NAME.test(text)) throw invalid(`${where}: must be a full name, of letters, digits and . _ -`);
  if (list === 'networks' && ['host', 'bridge'].includes(text)) {
    throw invalid(`${where}: the networks of the machines are for the role admin; name an overlay network`);
  }
  return text;
}

function rangeOf(text: string): readonly [number, number] {
  const [, first, last = first] = /^(\d+)(?:\s*-\s*(\d+))?$/.exec(text) ?? [];
  return [Number(first), Number(last)];
}

export function hasPorts(user: User, range: string): boolean {
  const [first, last] = rangeOf(range);
  return granted(user, 'ports')
    .map(rangeOf)
    .some(([from, to]) => from <= first && last <= to);
}

export function hasHost(user: User, name: string): boolean {
  return granted(user, 'hosts').some((one) => one === name || (one.startsWith('*.') && name.endsWith(one.slice(1))));
}

/**
 * Refuses stacks whose volumes could be confused. A volume's stack follows from its name alone, and `shop_eu_data`
 * could belong to `shop` or to `shop_eu`.
 */
export function checkDistinctPrefixes(stacks: readonly string[], others: readonly string[]): void {
  for (const stack of stacks) {
    const other = others.find((each) => each.startsWith(`${stack}_`) || stack.startsWith(`${each}_`));
    if (other === undefined) continue;
    throw invalid(
      `--stack ${stack}: its volumes cannot be distinguished from those of stack ${other}; use - instead of _ in the longer name`,
    );
  }
}

/** Whether the same certificate may still do all that it could. */
export function keepsRights(before: User, now: User): boolean {
  if (now.fingerprint !== before.fingerprint || !hasRole(now, before.role as UserRole)) return false;
  const isKept = (list: GrantList): boolean =>
    (before.grant?.[list] ?? []).every((item) => now.grant?.[list].includes(item));
  return now.role === 'admin' || GRANT_LISTS.every(isKept);
}
