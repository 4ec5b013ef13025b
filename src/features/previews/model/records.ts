import { PreviewSchema, type Preview } from '../../../api/index.js';
import { cutAt } from '../../../base/index.js';
import { resourceKind, type ReadTransaction } from '../../../store/index.js';

export const PREVIEW_KIND = 'com.swarmkit.preview';

export const previews = resourceKind(
  { name: PREVIEW_KIND, description: 'Stacks that expire' },
  PreviewSchema,
  ({ stack }) => stack,
);

/** The store ignores the case of names, but stacks do not. */
export function previewNamed(tx: ReadTransaction, stack: string | undefined): Preview | undefined {
  const preview = stack === undefined ? undefined : previews.get(tx, stack);
  return preview?.stack === stack ? preview : undefined;
}

export function isPreview(tx: ReadTransaction, stack: string | undefined): boolean {
  return previewNamed(tx, stack) !== undefined;
}

/**
 * The part of a name before its first underscore. A preview's name has none, so this is the preview that owns an
 * object.
 */
export function prefixOf(name: string): string | undefined {
  return name.includes('_') ? cutAt(name, '_')[0] : undefined;
}
