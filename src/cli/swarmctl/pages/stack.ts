import { nameOf } from '../../../api/index.js';
import {
  asRemembered,
  type Names,
  type RestorePlan,
  type StackRevision,
} from '../../../features/automation/manager/index.js';
import { changesText, diffSpecs } from '../../../features/explain/manager/index.js';
import { withoutValues } from '../compose/project-plan.js';

/** Describes the effect of going back to a revision, with one line per change, and no values of variables. */
export function restoreText(
  names: Names,
  target: StackRevision,
  { changed, created, kept }: RestorePlan,
  prunes: boolean,
): string {
  const lines = [
    ...changed.flatMap(({ earlier, now }) => [
      `${nameOf(now)}:`,
      ...(earlier.spec === undefined
        ? []
        : changesText(diffSpecs(asRemembered(names, now).spec, earlier.spec).flatMap(withoutValues))
      ).map((line) => `  ${line}`),
    ]),
    ...created.map((service) => `${nameOf(service)}: is made again`),
    ...kept.map((service) => `${nameOf(service)}: ${prunes ? 'is removed' : 'stays'}, as the revision lacks it`),
  ];
  const head = `revision ${target.number} (${target.state})`;
  return [lines.length === 0 ? `${head}: nothing to change` : `${head}:`, ...lines].join('\n');
}
