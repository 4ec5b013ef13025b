import type { User } from '../../../api/index.js';

/** Each role may do all that the ones before it may. */
export const USER_ROLES = ['view', 'deploy', 'admin'] as const;

export type UserRole = (typeof USER_ROLES)[number];

/** The lists of a grant, and their flags in swarmctl. */
export const GRANT_FLAGS = {
  stacks: 'stack',
  ports: 'ports',
  networks: 'network',
  secrets: 'secret',
  configs: 'config',
  volumes: 'volume',
  hosts: 'host',
  previews: 'previews',
} as const;

export type GrantList = keyof typeof GRANT_FLAGS;

export const GRANT_LISTS = Object.keys(GRANT_FLAGS) as readonly GrantList[];

/** A role that this release does not know allows nothing. */
export function hasRole({ role }: User, needed: UserRole): boolean {
  return USER_ROLES.indexOf(role as UserRole) >= USER_ROLES.indexOf(needed);
}

/** A user with the existing previews that its grant covers. They count as its stacks, and are not stored with it. */
export type ActingUser = User & { readonly previews?: readonly string[] };

export function granted({ grant, previews }: ActingUser, list: GrantList): readonly string[] {
  const stored = grant?.[list] ?? [];
  return list === 'stacks' && previews !== undefined ? [...stored, ...previews] : stored;
}

/** Whether a pattern of the user's previews matches the stack. The star stands for at least one character. */
export function hasPreviewGrant(user: User, stack: string): boolean {
  return granted(user, 'previews').some((one) => stack.length >= one.length && stack.startsWith(one.slice(0, -1)));
}
