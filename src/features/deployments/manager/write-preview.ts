import type { DeclaredStack } from '../../../api/index.js';
import type { WriteTransaction } from '../../../store/index.js';
import { renewPreview } from '../../previews/model/renewal.js';
import type { Writer } from './deps.js';

/** The first step of a deployment and of its plan, because the rules for all items depend on it. */
export function writePreview(
  tx: WriteTransaction,
  { previewMs }: DeclaredStack,
  { stack, context: { random, clock }, permits }: Writer,
): void {
  permits?.deployment(previewMs !== 0);
  renewPreview(tx, stack, previewMs, { random, nowMs: clock.nowMs() });
}
