import { posix } from 'node:path';

import {
  containerOfSpec,
  create,
  DataLossSchema,
  Mount_Type,
  nameOf,
  type Mount,
  type Service,
  type TaskSpec,
} from '../../../../api/index.js';
import { isWithin } from '../../../../base/index.js';
import { byLastUse, cleanPath, databaseAt, writtenDirectories } from '../../../data/model/index.js';
import { isRollback, problemWith, type Change, type Problem } from './change.js';
import { successions, type Succession } from './left-volumes.js';
import { hasNeverRun } from './never-ran.js';

/** An absolute path in a variable, a flag, a URL or a file of settings. */
const PATH = /\/[\w.@+-][\w.@+/-]*/g;

/** A mount of a service, and the mount of the same volume or directory that takes its place. */
interface Move {
  readonly from: Mount;
  readonly to: Mount;
}

/**
 * Finds the files that a service has written, and that it would no longer find where it has put them, because their
 * mount gets another path. The swarm cannot see where a program looks, so only a sign that it follows the move counts.
 */
export function movedMounts(change: Change): readonly Problem[] {
  return successions(change).flatMap((succession) => {
    const { old, next } = succession;
    const moves = movesOf(change, succession).filter((move) => !isFollowed(change, succession, move));
    if (moves.length === 0 || hasNeverRun(change.tx, old)) return [];
    return moves.map(({ from, to }) => {
      const service = nameOf(next);
      const text = `${service} would get ${placeText(to)} instead of ${placeText(from)}, and may start without its files`;
      const remedy = 'to keep them, mount it as before; if the program looks elsewhere now, mount it in both ways';
      const loss = create(DataLossSchema, { name: cleanPath(from.source), isUncertain: true, text, remedy });
      return problemWith(service, loss);
    });
  });
}

function movesOf({ stack }: Change, { old, next }: Succession): readonly Move[] {
  const [before, after] = [mountsOf(old.spec?.task), mountsOf(next.spec?.task)];
  // As in `leftDirectories`, only the services of stacks have their directories from files that may differ by accident.
  const directories = new Set(stack === undefined ? [] : writtenDirectories(old.spec).map(({ target }) => target));
  const holdsData = ({ type, source, target, readonly }: Mount): boolean =>
    type === Mount_Type.BIND ? directories.has(cleanPath(target)) : source !== '' && !readonly;
  const [earlier, later] = [bySource(before), bySource(after)];
  return before.filter(holdsData).flatMap((from) => {
    const ofSource = later.get(from.source)?.filter(({ type }) => type === from.type) ?? [];
    if (ofSource.some((mount) => showsSameFiles(mount, from))) return [];
    const to = ofSource.find((mount) => !earlier.get(from.source)?.some((one) => showsSameFiles(one, mount)));
    return to === undefined ? [] : { from, to };
  });
}

/** Whether the files that both mounts have are at the same paths, as with `/app` and the subpath `files` at `/app/files`. */
function showsSameFiles(one: Mount, other: Mount): boolean {
  const includes = (outer: Mount, inner: Mount): boolean =>
    isWithin(subpathOf(inner), subpathOf(outer)) &&
    posix.resolve('/', outer.target, posix.relative(subpathOf(outer), subpathOf(inner))) ===
      posix.resolve('/', inner.target);
  return one.source === other.source && (includes(one, other) || includes(other, one));
}

/**
 * Whether the program will look at the new path: a new setting names it and none still names the old one, a rollback takes
 * the setting for the present path back, the service's first task had that path, or the files move to where a database
 * keeps them.
 */
function isFollowed(change: Change, { old, next }: Succession, { from, to }: Move): boolean {
  const [before, after] = [namedPaths(change, old), namedPaths(change, next)];
  const isNamedIn = (paths: ReadonlySet<string>, { target }: Mount): boolean =>
    [...paths].some((path) => isWithin(path, target));
  const unmounted = [...after].filter(
    (path) => !mountsOf(next.spec?.task).some(({ target }) => isWithin(path, target)),
  );
  const first = byLastUse(change.facts.tasks.filter(({ serviceId }) => serviceId === old.id)).at(-1);
  return (
    (isNamedIn(after.difference(before), to) && !isNamedIn(before.intersection(new Set(unmounted)), from)) ||
    (isRollback(change.kind) && isNamedIn(before.difference(after), from)) ||
    mountsOf(first?.spec).some((mount) => showsSameFiles(mount, to)) ||
    (databaseAt(to.target) !== undefined && databaseAt(from.target) === undefined)
  );
}

/** The paths in a service's variables, command, working directory and configs. */
function namedPaths({ tx }: Change, { spec }: Service): ReadonlySet<string> {
  const { env = [], command = [], args = [], dir = '', configs = [] } = containerOfSpec(spec?.task) ?? {};
  const files = configs.map(({ configId }) => new TextDecoder().decode(tx.get('config', configId)?.spec?.data));
  return new Set([...env, ...command, ...args, dir, ...files].flatMap((text) => text.match(PATH) ?? []));
}

function mountsOf(task: TaskSpec | undefined): readonly Mount[] {
  return containerOfSpec(task)?.mounts ?? [];
}

function bySource(mounts: readonly Mount[]): ReadonlyMap<string, readonly Mount[]> {
  return Map.groupBy(mounts, ({ source }) => source);
}

function subpathOf({ volumeOptions }: Mount): string {
  return posix.resolve('/', volumeOptions?.subpath ?? '');
}

function placeText(mount: Mount): string {
  return `${cleanPath(mount.source + subpathOf(mount))} at ${mount.target}`;
}
