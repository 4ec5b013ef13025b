import type { ReadTransaction } from '../../../store/index.js';
import { previews } from '../../previews/model/records.js';
import { mayBePreview } from '../../previews/model/renewal.js';
import { granted, hasPreviewGrant, type ActingUser } from '../model/index.js';
import { userNamed } from './records.js';
import { previewNotGranted, refusal } from './refusal.js';

/** The most previews that one user may have at a time. */
const PREVIEWS_MAX = 10;

/** The user with its previews. A grant of previews gives no right to an ordinary stack, whatever its name. */
export function actingUser(tx: ReadTransaction, name: string): ActingUser | undefined {
  const user = userNamed(tx, name);
  if (user === undefined || granted(user, 'previews').length === 0) return user;
  return { ...user, previews: previews.all(tx).flatMap(({ stack }) => (hasPreviewGrant(user, stack) ? stack : [])) };
}

/** Whether the stack is granted, or is an unused name that the user may deploy as a new preview. */
export function mayDeploy(tx: ReadTransaction, user: ActingUser, stack: string): boolean {
  return granted(user, 'stacks').includes(stack) || (hasPreviewGrant(user, stack) && mayBePreview(tx, stack));
}

/** Judges whether the user may deploy the stack as a preview, or as an ordinary one. */
export function judgePreview(tx: ReadTransaction, user: ActingUser, stack: string, isPreview: boolean): void {
  if (!isPreview) {
    if (granted(user, 'stacks').includes(stack)) return;
    throw refusal(user, `stack ${stack} is granted only as a preview: add --preview 3d`);
  }
  if (!hasPreviewGrant(user, stack)) throw previewNotGranted(user, stack);
  const live = previews
    .all(tx)
    .flatMap((one) => (!one.isRemoving && hasPreviewGrant(user, one.stack) ? one.stack : []));
  if (live.length >= PREVIEWS_MAX && !live.includes(stack)) {
    const remedy = 'swarmctl stack ls lists them, and swarmctl stack rm removes one';
    throw refusal(user, `at most ${PREVIEWS_MAX} previews are allowed at a time: ${remedy}`);
  }
}
