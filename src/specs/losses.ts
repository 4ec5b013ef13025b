// The one rule about losses: a change that has one is refused, unless its request has the id of that loss.
import { hash } from 'node:crypto';

import {
  create,
  DataLossSchema,
  withLabels,
  type Annotations,
  type DataLoss,
  type DataLoss_Kind,
} from '../api/index.js';
import { refusal } from '../base/index.js';
import { LOSE_LABEL } from './labels.js';

export { LOSE_LABEL };

/** An id protects against a forgotten flag, not against an attacker, and people have to copy it. */
const STATE_DIGITS = 6;

/** A loss of something other than files. */
export function lossOfKind(kind: DataLoss_Kind, name: string, text: string, remedy: string): DataLoss {
  return create(DataLossSchema, { kind, name, text, remedy });
}

/**
 * Gives a loss the id by which a request must name it. The copies of one volume share their id.
 * @param state must differ once the change has been made, so that an id which stays in a script allows nothing later.
 */
export function withLossId(loss: DataLoss, state: string): DataLoss {
  const digits = hash('sha256', JSON.stringify([loss.kind, loss.fate, loss.name, state])).slice(0, STATE_DIGITS);
  return { ...loss, id: `${loss.name.replaceAll(/[^\w./-]/g, '_')}@${digits}` };
}

/** The losses that refuse a request with these ids. */
export function unnamedLosses(losses: readonly DataLoss[], named: readonly string[]): readonly DataLoss[] {
  return losses.filter(({ id }) => id !== '' && !named.includes(id));
}

/** The ids that a request needs for these losses. */
export function lossIds(losses: readonly DataLoss[]): string[] {
  return [...new Set(unnamedLosses(losses, []).map(({ id }) => id))];
}

/** Reads the value of `--lose` or of the label. */
export function parseLossIds(text = ''): string[] {
  return text.split(/[\s,]+/).filter((id) => id !== '');
}

export function lossIdsInLabel(annotations: Annotations | undefined): string[] {
  return parseLossIds(annotations?.labels[LOSE_LABEL]);
}

/** The label belongs to one request, and is never stored. */
export function withoutLoseLabel<T extends { readonly annotations?: Annotations | undefined }>(spec: T): T {
  return spec.annotations?.labels[LOSE_LABEL] === undefined ? spec : withLabels(spec, { [LOSE_LABEL]: undefined });
}

/**
 * Refuses a request that does not name all its losses. The message says how to avoid each, and then how to accept them.
 * @param howToName completes "to accept that,". It gets the ids of all the losses, with commas between them.
 */
export function checkLossesNamed(
  losses: readonly DataLoss[],
  named: readonly string[],
  howToName = (ids: string): string => `repeat the command with --lose ${ids}`,
): void {
  const unnamed = unnamedLosses(losses, named);
  if (unnamed.length === 0) return;
  const texts = unnamed.map(({ text, remedy, remedyCommand }) =>
    [text, remedy, remedyCommand].filter(Boolean).join(': '),
  );
  throw refusal(`nothing was changed: ${texts.join('. ')}. To accept that, ${howToName(lossIds(losses).join())}`);
}

/** The flag that accepts these losses, with a blank before it. Empty if there are none. */
export function loseFlag(ids: readonly string[]): string {
  return ids.length === 0 ? '' : ` --lose ${ids.join()}`;
}
