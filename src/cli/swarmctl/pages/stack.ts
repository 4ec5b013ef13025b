import { nameOf } from '../../../api/index.js';
import {
  asRemembered,
  servicesIn,
  type Names,
  type RestorePlan,
  type StackRevision,
} from '../../../features/automation/manager/index.js';
import { changesText, diffSpecs } from '../../../features/explain/manager/index.js';

/** What a revision changed, in one line: `web: task.container.image "nginx:1" -> "nginx:2"; cache: new`. */
export function historyText(before: StackRevision | undefined, revision: StackRevision): string {
  const back = revision.from === undefined ? [] : [`back to ${revision.from}`];
  if (before === undefined) return [...back, servicesIn(revision).map(nameOf).join(', ')].join('; ');
  const earlier = new Map(servicesIn(before).map((service) => [nameOf(service), service]));
  const changes = servicesIn(revision).flatMap((service) => {
    const old = earlier.get(nameOf(service));
    earlier.delete(nameOf(service));
    if (old === undefined) return [`${nameOf(service)}: new`];
    const fields = service.spec === undefined ? [] : diffSpecs(old.spec, service.spec);
    return fields.length === 0 ? [] : [`${nameOf(service)}: ${fields.map(({ field }) => field).join(', ')}`];
  });
  return [...back, ...changes, ...[...earlier.keys()].map((name) => `${name}: removed`)].join('; ');
}

/** Describes the effect of going back to a revision, with one line per change. */
export function restoreText(
  names: Names,
  target: StackRevision,
  { changed, created, kept }: RestorePlan,
  prunes: boolean,
): string {
  const lines = [
    ...changed.flatMap(({ earlier, now }) => [
      `${nameOf(now)}:`,
      ...(earlier.spec === undefined ? [] : changesText(diffSpecs(asRemembered(names, now).spec, earlier.spec))).map(
        (line) => `  ${line}`,
      ),
    ]),
    ...created.map((service) => `${nameOf(service)}: is made again`),
    ...kept.map((service) => `${nameOf(service)}: ${prunes ? 'is removed' : 'stays'}, as the revision lacks it`),
  ];
  const head = `revision ${target.number} (${target.state})`;
  return [lines.length === 0 ? `${head}: nothing to change` : `${head}:`, ...lines].join('\n');
}
