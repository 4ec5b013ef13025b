import { cutAt } from '../../../base/index.js';
import { inheritedNamesIn, namesIn } from '../../variables/model/env-file.js';
import { WHOLE_PROJECT } from '../../variables/model/uses.js';
import { DOT_ENV } from '../../variables/model/variables.js';
import type { Named } from './project.js';

/** A reference to a variable, or `$$`, which is a literal dollar sign. */
const REFERENCE = /\$(?:\$|\{?([A-Za-z_]\w*))/g;

/**
 * Matches the variables that Compose and the programs which it starts read themselves, so that they always count as
 * read.
 */
const SETTING = /^(COMPOSE|DOCKER|BUILDX|BUILDKIT)_/;

interface WrittenPayload {
  readonly environment?: string;
}

/** A section that a Compose file may write as a map, or as a list of `NAME=VALUE`. */
export type WrittenEntries = Named<unknown> | readonly string[];

export interface WrittenService {
  readonly command?: unknown;
  readonly entrypoint?: unknown;
  readonly deploy?: { readonly labels?: WrittenEntries };
  readonly environment?: WrittenEntries;
  readonly secrets?: readonly (string | { readonly source: string })[];
  readonly configs?: readonly (string | { readonly source: string })[];
}

/** A project as Compose prints it without filling in variables. It has the services of all profiles. */
export interface WrittenProject {
  readonly services?: Named<WrittenService>;
  readonly secrets?: Named<WrittenPayload>;
  readonly configs?: Named<WrittenPayload>;
}

/** The files and stored variables from which {@link variableReaders} finds out who reads each variable. */
export interface VariableInputs {
  readonly written: WrittenProject;
  /** The texts of the env files from which Compose fills in `${NAME}`: .env, or those of `--env-file`. */
  readonly interpolating: readonly string[];
  /** The files under `env_file`, by service. `text` is empty if this machine lacks the file. */
  readonly envFiles: Named<readonly { readonly file: string; readonly text: string }[]>;
  /**
   * The names of the build arguments, by service. They are needed because `written`, the project as its Compose files
   * have it, lacks the arguments without a value.
   */
  readonly buildArguments: Named<readonly string[]>;
  /** The variables that are stored in the swarm, each with the env file that it stands for. */
  readonly stored: readonly { readonly file: string; readonly name: string }[];
}

/**
 * A variable of an env file, with the services that read it, under their names in the Compose files. An empty `name`
 * stands for any variable of the file.
 */
export interface VariableReaders {
  readonly file: string;
  readonly name: string;
  readonly services: readonly string[];
}

/**
 * Finds the services that read each variable. In doubt a variable counts as read, because the user may remove a
 * variable that is reported as unread.
 */
export function variableReaders(inputs: VariableInputs): readonly VariableReaders[] {
  const { written, interpolating, envFiles, buildArguments, stored } = inputs;
  const found = new Map<string, Map<string, Set<string>>>();
  const readersOf = (file: string, name: string): Set<string> => {
    const names = found.get(file) ?? new Map<string, Set<string>>();
    const readers = names.get(name) ?? new Set<string>();
    found.set(file, names.set(name, readers));
    return readers;
  };
  for (const [key, service] of Object.entries(written.services ?? {})) {
    const environment = environmentOf(service);
    const payloads = payloadsOf(service, written);
    const files = envFiles[key] ?? [];
    const interpolated = [
      ...referencesIn(JSON.stringify([service, payloads])),
      ...payloads.flatMap((payload) => payload.environment ?? []),
      ...[...environment].flatMap(([name, hasValue]) => (hasValue ? [] : name)),
      ...(buildArguments[key] ?? []),
      ...files.flatMap(({ text }) => namesReadBy(text)),
    ];
    for (const name of interpolated) readersOf(DOT_ENV, name).add(key);
    // A service does not read a variable from a file if something overrides it. `environment` overrides all env files,
    // and a later file overrides an earlier file.
    const overridden = new Set([...environment].flatMap(([name, hasValue]) => (hasValue ? name : [])));
    for (const { file, text } of files.toReversed()) {
      readersOf(file, '').add(key);
      const referred = new Set(files.flatMap((one) => namesReadBy(one.text)));
      for (const name of new Set([...namesIn(text), ...stored.flatMap((one) => (one.file === file ? one.name : []))])) {
        const readers = readersOf(file, name);
        if (!overridden.has(name) || referred.has(name)) readers.add(key);
        overridden.add(name);
      }
    }
  }
  const ofProject = [
    ...referencesIn(JSON.stringify({ ...written, services: undefined })),
    ...Object.values({ ...written.secrets }).flatMap(({ environment }) => environment ?? []),
    ...interpolating.flatMap(referencesIn),
    ...stored.flatMap(({ file, name }) => (file === DOT_ENV && SETTING.test(name) ? name : [])),
  ];
  for (const readers of ofProject.map((name) => readersOf(DOT_ENV, name))) {
    if (readers.size === 0) readers.add(WHOLE_PROJECT);
  }
  return [...found].flatMap(([file, names]) =>
    [...names].map(([name, services]) => ({ file, name, services: [...services].sort() })),
  );
}

/** Maps each name in the service's `environment` to whether the Compose file gives it a value. */
function environmentOf({ environment }: WrittenService): ReadonlyMap<string, boolean> {
  return new Map([...valuesIn(environment)].map(([name, value]) => [name, value !== undefined && value !== null]));
}

export function valuesIn(entries: WrittenEntries | undefined): ReadonlyMap<string, unknown> {
  return new Map(
    Array.isArray(entries) ? entries.map((entry: string) => cutAt(entry, '=')) : Object.entries(entries ?? {}),
  );
}

function payloadsOf(service: WrittenService, written: WrittenProject): readonly WrittenPayload[] {
  return (['secrets', 'configs'] as const).flatMap((kind) =>
    (service[kind] ?? []).flatMap((use) => written[kind]?.[typeof use === 'string' ? use : use.source] ?? []),
  );
}

function referencesIn(text: string): readonly string[] {
  return [...text.matchAll(REFERENCE)].flatMap(([, name]) => name ?? []);
}

function namesReadBy(envFile: string): readonly string[] {
  return [...referencesIn(envFile), ...inheritedNamesIn(envFile)];
}
