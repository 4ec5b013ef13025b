import { posix } from 'node:path';
import { isObject } from '../../../base/index.js';
import { isWithin } from './mounts.js';
import type { Named, Project } from './project.js';
import type { Remarks } from './remarks.js';

/** The top-level key under which a Compose file has settings for its folders. */
export const FOLDERS_KEY = 'x-swarmkit-folders';

/** The value of `from` with which a folder begins with the files of the deploying machine. */
export const HERE = 'here';

/** What the Compose file says about one path of the project. */
export interface FolderSettings {
  readonly send?: 'always' | 'once' | 'never';
  /** The directory on the manager that has the data, or {@link HERE}. */
  readonly from?: string;
  /** The name of its volume. */
  readonly name?: string;
  /** The labels of its volume. */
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

/** Reads and checks {@link FOLDERS_KEY}. The result is keyed by absolute path, with the longest first. */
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

/** The `send` setting for a path: its own, or that of the nearest folder above it. */
export function sendingOf(source: string, settings: ReadonlyMap<string, FolderSettings>): FolderSettings['send'] {
  for (const [path, { send }] of settings) if (send !== undefined && isWithin(source, path)) return send;
  return undefined;
}

/** For a message: what to write into the Compose file. */
export function settingText(paths: string | readonly string[], key: keyof FolderSettings, value: string): string {
  // Compose expands variables in values, but not in keys.
  const setting = `{ ${key}: ${scalar(value.split('$').join('$$'))} }`;
  const entries = [paths].flat().map((path) => `${scalar(path)}: ${setting}`);
  return `"${FOLDERS_KEY}: { ${entries.join(', ')} }"`;
}

/** Quotes a text for YAML if it needs that. */
function scalar(text: string): string {
  if (/^[\w./~-]+$/.test(text) && text !== '~') return text;
  return /\p{Cc}/u.test(text) ? JSON.stringify(text) : `'${text.replaceAll("'", "''")}'`;
}
