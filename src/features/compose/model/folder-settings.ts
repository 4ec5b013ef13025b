import { posix } from 'node:path';
import { isObject, isWithin } from '../../../base/index.js';
import type { Named, Project } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * The top-level key of a Compose file under which the user sets options for the project's mounted files and folders.
 */
export const FOLDERS_KEY = 'x-swarmkit-folders';

/** A value of `from`: the folder's volume starts with the files of the machine that deploys. */
export const HERE = 'here';

/** The options that {@link FOLDERS_KEY} sets for one path of the project. */
export interface FolderSettings {
  /** Whether the files are sent in every deployment, only to fill a new volume, or never. */
  readonly send?: 'always' | 'once' | 'never';
  /** The directory on the project's node that already has the folder's data, or {@link HERE}. */
  readonly from?: string;
  /** The name of the folder's volume. */
  readonly name?: string;
  /** The labels of the folder's volume. */
  readonly labels?: Named<string>;
}

const isText = (value: unknown): value is string => typeof value === 'string';

const RULES: Named<readonly [(value: unknown) => boolean, string]> = {
  send: [(value) => isText(value) && ['always', 'once', 'never'].includes(value), 'write always, once or never'],
  from: [(value) => isText(value) && (value === HERE || value.startsWith('/')), `write an absolute path, or ${HERE}`],
  name: [(value) => isText(value) && /^[a-z\d][\w.-]+$/i.test(value), 'write the name of a volume'],
  labels: [(value) => isObject(value) && Object.values(value).every(isText), 'write a mapping of names to strings'],
};

/** Where the project's paths are on this machine. */
export interface ProjectLocation {
  readonly directory: string;
  readonly home: string;
}

/** The absolute path on this machine for a path relative to the project or to `~`. */
export function sourceOfPath(path: string, { directory, home }: ProjectLocation): string {
  return /^~(\/|$)/.test(path) ? posix.resolve(home, `.${path.slice(1)}`) : posix.resolve(directory, path);
}

/**
 * Reads and checks the entries under {@link FOLDERS_KEY}. The result is keyed by absolute path. Longer paths come
 * first, so that a search finds the innermost folder first.
 */
export function folderSettingsOf(
  project: Project,
  where: ProjectLocation,
  remarks: Remarks,
): ReadonlyMap<string, FolderSettings> {
  const { [FOLDERS_KEY]: written = {} } = project as { readonly [FOLDERS_KEY]?: unknown };
  const example = 'write a mapping such as "./data: { send: once }"';
  if (!isObject(written)) remarks.refuse(FOLDERS_KEY, example);
  const settings = Object.entries(isObject(written) ? written : {}).flatMap(([path, entry]) => {
    const before = remarks.obstacles.length;
    if (!isObject(entry)) remarks.refuse(`${FOLDERS_KEY}.${path}`, example);
    for (const [key, value] of Object.entries(isObject(entry) ? entry : {})) {
      const [isRight, remedy = `a folder takes ${Object.keys(RULES).join(', ')}: remove it`] = RULES[key] ?? [];
      if (isRight?.(value) !== true) remarks.refuse(`${FOLDERS_KEY}.${path}.${key}`, remedy);
    }
    return remarks.obstacles.length > before ? [] : [[sourceOfPath(path, where), entry as FolderSettings] as const];
  });
  return new Map(settings.sort(([a], [b]) => b.length - a.length));
}

/** The `send` option that applies to a path: the path's own, or else that of the nearest folder above it. */
export function sendingOf(source: string, settings: ReadonlyMap<string, FolderSettings>): FolderSettings['send'] {
  for (const [path, { send }] of settings) if (send !== undefined && isWithin(source, path)) return send;
  return undefined;
}

/** Formats an entry for the remedy of a message, such as `"x-swarmkit-folders: { ./data: { send: once } }"`. */
export function settingText(paths: string | readonly string[], key: keyof FolderSettings, value: string): string {
  return settingsText(key, new Map([paths].flat().map((path) => [path, value])));
}

/** The same, with a value of its own for each path. */
export function settingsText(key: keyof FolderSettings, values: ReadonlyMap<string, string>): string {
  // Compose expands variables in values, but not in keys. So `$` is doubled only in the value.
  const entries = [...values].map(
    ([path, value]) => `${scalar(path)}: { ${key}: ${scalar(value.split('$').join('$$'))} }`,
  );
  return `"${FOLDERS_KEY}: { ${entries.join(', ')} }"`;
}

/** Quotes a text for YAML if it needs that. */
function scalar(text: string): string {
  if (/^[\w./~-]+$/.test(text) && text !== '~') return text;
  return /\p{Cc}/u.test(text) ? JSON.stringify(text) : `'${text.replaceAll("'", "''")}'`;
}
