import { create, PreviewSchema } from '../../../api/index.js';
import { DAY_MS, invalid, refusal, type Random } from '../../../base/index.js';
import type { ReadTransaction, WriteTransaction } from '../../../store/index.js';
import { STORED_VARIABLES, traceOf } from './objects.js';
import { isPreview, previewNamed, previews } from './records.js';

const LIFETIME_MS_MIN = 60_000;
const LIFETIME_MS_MAX = 90 * DAY_MS;

/** A preview's name becomes part of host names, and must leave room for the names of services. */
const NAME = /^[a-z0-9]([a-z0-9-]{0,38}[a-z0-9])?$/;

export function checkPreviewFlag(stack: string, lifetimeMs: number): void {
  if (!(lifetimeMs >= LIFETIME_MS_MIN && lifetimeMs <= LIFETIME_MS_MAX))
    throw invalid('--preview: must be a duration from 1m to 90d, such as 3d');
  if (!NAME.test(stack))
    throw invalid(`${stack}: the name of a preview has up to 40 lowercase letters, digits and "-", such as shop-pr-12`);
}

/** Whether the stack is a preview, or could become one. */
export function mayBePreview(tx: ReadTransaction, stack: string): boolean {
  return isPreview(tx, stack) || (NAME.test(stack) && traceOf(tx, stack) === undefined);
}

/**
 * Creates or renews the preview of a deployment. It refuses to turn an ordinary stack into a preview, or the reverse.
 * @param lifetimeMs 0 for an ordinary deployment.
 */
export function renewPreview(
  tx: WriteTransaction,
  stack: string,
  lifetimeMs: number,
  { random, nowMs }: { readonly random: Random; readonly nowMs: number },
): void {
  const old = previewNamed(tx, stack);
  if (lifetimeMs === 0) {
    if (old === undefined) return;
    throw refusal(`${stack} is a preview: add --preview 3d to renew it, or choose another name for a stack that stays`);
  }
  checkPreviewFlag(stack, lifetimeMs);
  const trace = old?.isRemoving === false ? undefined : traceOf(tx, stack);
  if (trace !== undefined) {
    throw refusal(
      old === undefined
        ? `--preview: ${stack} is an ordinary stack with ${trace}, and must not expire: ${remedyFor(stack, trace)}`
        : `the preview ${stack} is being removed, and still has ${trace}${old.problem && ` (${old.problem})`}: try again later, or choose another name`,
    );
  }
  previews.put(tx, random, create(PreviewSchema, { stack, expiresMs: nowMs + lifetimeMs }));
}

function remedyFor(stack: string, trace: string): string {
  const hasNumber = /-\d+$/.test(stack);
  const rename = hasNumber ? 'choose another name' : `choose another name, such as ${stack}-pr-12`;
  if (trace !== STORED_VARIABLES) return rename;
  return `${rename}, or remove the variables with swarmctl stack env rm if they were meant for this preview`;
}
