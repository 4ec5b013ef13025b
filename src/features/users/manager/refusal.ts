import type { User } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { GRANT_FLAGS, granted, type GrantList, type UserRole } from '../model/index.js';
import { OBJECT_NAME, PREVIEWS } from './grant.js';

export const FOR_ADMINS = 'only for the role admin; leave it out, or let an admin deploy this';

export function refusal({ name, role }: User, problem: string): SwarmError {
  return new SwarmError(Code.PERMISSION_DENIED, `user ${name} (role ${role}): ${problem}`);
}

export function needsRole(user: User, what: string, role: UserRole): SwarmError {
  const flags = `--role ${role}${role === 'deploy' ? ' --stack-add STACK' : ''}`;
  return refusal(user, `${what} needs the role ${role}; ${remedyBeyondPreviews(user, flags)}`);
}

/**
 * Says that an item is not granted, with the command that grants it. An admin will paste that, so only a plain name is
 * put into it.
 */
export function notGranted(user: User, list: GrantList, item: string): string {
  const flag = GRANT_FLAGS[list];
  const flags = `--${flag}-add ${OBJECT_NAME.test(item) ? item : 'NAME'}`;
  return `${list.slice(0, -1)} ${item} is not granted; ${(list === 'hosts' ? remedy : remedyBeyondPreviews)(user, flags)}`;
}

export function previewNotGranted(user: User, stack: string): SwarmError {
  const pattern = stack.replace(/-[^-]+$/, '-*');
  const flags = `--previews-add '${PREVIEWS.test(pattern) ? pattern : 'PREFIX-*'}'`;
  const own = granted(user, 'previews').join(', ');
  return refusal(
    user,
    `the preview ${stack} is not granted${own && `, only names like ${own}`}; ${remedy(user, flags)}`,
  );
}

/** Every pull request can read the key of a user for previews, so no message suggests giving it more. */
function remedyBeyondPreviews(user: User, flags: string): string {
  const { stacks = [], previews = [] } = user.grant ?? {};
  if (stacks.length > 0 || previews.length === 0) return remedy(user, flags);
  return `this user is only for previews with unused names like ${previews.join(', ')}: use another user for this`;
}

function remedy({ name }: User, flags: string): string {
  return `an admin can run: swarmctl user update ${name} ${flags}`;
}
