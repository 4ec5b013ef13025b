import { FieldsDenied, grantCommand, type Denial, type User } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { GRANT_FLAGS, granted, type GrantList, type UserRole } from '../model/index.js';
import { OBJECT_NAME, PREVIEWS } from './grant.js';

export const FOR_ADMINS = 'only for the role admin; leave it out, or let an admin deploy this';

const DENIALS_SHOWN = 10;

export function refusal({ name, role }: User, problem: string): SwarmError {
  return new SwarmError(Code.PERMISSION_DENIED, `user ${name} (role ${role}): ${problem}`);
}

/** Refuses a spec for its fields. The message has a line for each of the first ones, and ends with one command for all. */
export function fieldsRefusal(user: User, what: string, denials: readonly Denial[]): FieldsDenied {
  const lines = denials.slice(0, DENIALS_SHOWN).map(({ field, text }) => `${field}: ${text}`);
  const command = grantCommand(denials);
  const advice = command === undefined ? '' : `; an admin can run: ${command}`;
  return new FieldsDenied(refusal(user, `${what}: ${lines.join('\n')}${advice}`).message, denials);
}

export function needsRole(user: User, what: string, role: UserRole): SwarmError {
  const flags = `--role ${role}${role === 'deploy' ? ' --stack-add STACK' : ''}`;
  return refusal(
    user,
    `${what} needs the role ${role}; ${isOnlyForPreviews(user) ? previewsRemedy(user) : remedy(user, flags)}`,
  );
}

/**
 * Says that an item is not granted, with the command that grants it. An admin will paste that, so only a plain name is
 * put into it.
 */
export function notGranted(user: User, list: GrantList, item: string): string {
  const { text, grantFlag, grantValue } = missingGrant(user, list, item);
  return grantFlag === '' ? text : `${text}; ${remedy(user, `${grantFlag} ${grantValue}`)}`;
}

export type MissingGrant = Pick<Denial, 'text' | 'grantFlag' | 'grantValue'>;

/** The same in parts, so that one command can grant several items. */
export function missingGrant(user: User, list: GrantList, item: string): MissingGrant {
  const text = `${list.slice(0, -1)} ${item} is not granted`;
  if (list !== 'hosts' && isOnlyForPreviews(user))
    return { text: `${text}; ${previewsRemedy(user)}`, grantFlag: '', grantValue: '' };
  return { text, grantFlag: `--${GRANT_FLAGS[list]}-add`, grantValue: OBJECT_NAME.test(item) ? item : 'NAME' };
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
function isOnlyForPreviews({ grant }: User): boolean {
  const { stacks = [], previews = [] } = grant ?? {};
  return stacks.length === 0 && previews.length > 0;
}

function previewsRemedy({ grant }: User): string {
  return `this user is only for previews with unused names like ${grant?.previews.join(', ')}: use another user for this`;
}

function remedy({ name }: User, flags: string): string {
  return `an admin can run: swarmctl user update ${name} ${flags}`;
}
