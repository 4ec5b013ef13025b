import { nameOf } from '../../api/index.js';
import { printable } from '../../base/index.js';
import { serviceChanges, type RollbackChanges } from '../../features/deployments/manager/index.js';
import { changeLine } from '../../features/explain/manager/index.js';
import type { Names } from '../../features/secret-versions/manager/index.js';
import type { StackRevision } from '../../features/stacks/model/index.js';

/** Describes the effect of going back to a revision, with one line per change. */
export function rollbackChangesText(
  names: Names,
  target: StackRevision,
  { changed, created, kept }: RollbackChanges,
  { prune = false, showValues = false }: { readonly prune?: boolean; readonly showValues?: boolean },
): string {
  const lines = [
    ...changed.flatMap(({ earlier, now }) => [
      `${nameOf(now)}:`,
      ...serviceChanges(names, now, earlier, showValues).map((change) => `  ${changeLine(change)}`),
    ]),
    ...created.map((service) => `${nameOf(service)}: is recreated`),
    ...kept.map((service) => `${nameOf(service)}: ${prune ? 'is removed' : 'stays'}, as the revision lacks it`),
  ];
  const head = `revision ${target.number} (${target.state})`;
  return [lines.length === 0 ? `${head}: nothing to change` : `${head}:`, ...lines].map(printable).join('\n');
}
