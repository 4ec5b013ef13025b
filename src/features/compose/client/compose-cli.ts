import { delimiter, dirname, join, relative, resolve } from 'node:path';
import { valueMask, type StackVariable } from '../../../api/index.js';
import { decodeText, invalid, isWithin } from '../../../base/index.js';
import { PAYLOAD_BYTES_LIMITS } from '../../../manager/control-api/index.js';
import { DEFAULT_FILES, OVERRIDE_FILES } from '../../adoption/model/file-flags.js';
import type { KnownVariables } from '../../variables/client/stored-variables.js';
import { DOT_ENV, merged } from '../../variables/model/variables.js';
import type { FoundProject } from '../model/found-projects.js';
import { withOnlyService } from '../model/named-services.js';
import { mountedPayloads } from '../model/payloads.js';
import {
  mapValues,
  parseProject,
  type Mount,
  type Named,
  type Payload,
  type Project,
  type ProjectService,
} from '../model/project.js';
import type { Remarks } from '../model/remarks.js';
import { swarmName, withKeys, withSwarmNames } from '../model/swarm-names.js';
import type { WrittenProject } from '../model/variable-readers.js';
import { failureText, messageOf } from './compose-messages.js';
import type { Toolchain } from './deps.js';
import type { DockerCommand, DockerResult, RunOptions } from './docker-command.js';
import { misreadingOf } from './env-files.js';
import {
  envOverrides,
  FILE_BYTES_MAX,
  fileName,
  isUntracked,
  knownVariables,
  openEnvFile,
  usualFiles,
  withStored,
  type EnvFile,
} from './project-variables.js';

/** The flags that select a project. They mean the same as in `docker compose`. */
export interface ProjectFlags {
  readonly file?: readonly string[];
  readonly profile?: readonly string[];
  readonly envFile?: readonly string[];
}

/** The flags that go to `docker compose build`. `cache` is false for `--no-cache`. */
export interface BuildFlags {
  readonly pull?: boolean;
  readonly cache?: boolean;
}

/**
 * The character that replaces `{` in stored variables when `#withStoredBraces` reads the project a second time. Compose
 * accepts it in every value that may hold a template.
 */
const BRACE_MARK = '_';

/** Matches Compose's warning about the obsolete key `version`. That warning is not passed on to the user. */
const OBSOLETE_VERSION = /`version` is obsolete/;

/**
 * The project without interpolation. Only this form shows the files under `env_file`, and the values of secrets that
 * come from the .env of an included project.
 */
interface RawProject extends WrittenProject {
  readonly name?: string;
  readonly services?: Named<Pick<ProjectService, 'environment' | 'env_file'>>;
  readonly secrets?: Named<{ readonly environment?: string; readonly 'x-#value'?: string }>;
}

const CONFIG = ['config', '--format=json'];
const RAW = ['config', '--no-interpolate', '--format=json'];

/** The stack, folder and flags with which every Compose command of one deployment runs. */
interface Invocation {
  readonly stack: string;
  readonly isPreview: boolean;
  readonly directory: string;
  /** Flags that choose files and profiles. */
  readonly selection: readonly string[];
  /** The `--env-file` flags for `envFiles`. Empty if Compose finds those files by itself. */
  readonly variables: readonly string[];
  /** The Compose file that was given on standard input. */
  readonly input: string | undefined;
  /**
   * Whether `COMPOSE_FILE` may be set, in the shell or in an env file. If not, Compose need not be asked for its value.
   */
  readonly mayNameFiles: boolean;
  /**
   * The env files from which Compose fills in `${NAME}`. `areEnvFilesGiven` says whether `--env-file` has named them.
   */
  readonly envFiles: readonly EnvFile[];
  readonly areEnvFilesGiven: boolean;
  /** The env files that Compose would use for that, but which a preview does not get. */
  readonly withheldFiles: readonly EnvFile[];
}

/**
 * What the steps of a deployment share: the docker command and engine, Compose for this project, and the options of the
 * user's command.
 */
export interface ProjectDeps extends Toolchain {
  readonly compose: ComposeCli;
  /**
   * Whether a volume may be bound to a folder on the manager. Set it only if `bindFolders` will be called to create
   * such volumes.
   */
  readonly mayBindFolders?: boolean;
  readonly wantsNewDefaults?: boolean;
  /** Whether `--push` was given. Nothing else sends a build to a registry. */
  readonly wantsPush?: boolean;
  /** Whether `--with-registry-auth` was given, so that the services get this machine's registry logins. */
  readonly withRegistryAuth?: boolean;
  readonly isPreview?: boolean;
  /**
   * The value of `--adopt`: the name of the Compose project to take over. With `true`, the project is looked up under
   * the stack's name, and under the name that `docker compose up` would use.
   */
  readonly adopt?: string | true | undefined;
  /** Asks the user whether to take over a running Compose project that may be the project which is being deployed. */
  readonly offerTakeover?: ((found: FoundProject) => Promise<boolean>) | undefined;
  /** The service of a one-off command, as in `swarmctl stack run`. The project then has no other service. */
  readonly only?: string;
  /** The services to build and change. Undefined means all. */
  readonly services?: readonly string[] | undefined;
}

/**
 * Runs `docker compose` for one project. Callers pass and get the services' swarm names, in which dots have become
 * dashes, unless a method says otherwise.
 */
export class ComposeCli {
  /** Maps each service's swarm name to its name in the Compose files. */
  readonly #writtenNames = new Map<string, string>();
  #known: Promise<KnownVariables> | undefined;
  /** Cached output of Compose. It depends on the stored variables, so `assume` clears it. */
  #cached: {
    flags?: Promise<readonly string[]>;
    raw?: Promise<RawProject>;
    plain?: Promise<DockerResult | undefined>;
    allServices?: Promise<DockerResult>;
    serviceFiles?: Promise<Named<readonly EnvFile[]>>;
    envOverrides?: Promise<readonly string[]>;
  } = {};

  private constructor(
    private readonly deps: Toolchain,
    readonly invocation: Invocation,
  ) {}

  static async open(
    deps: Toolchain,
    {
      stack,
      file = [],
      profile = [],
      envFile = [],
      previewMs,
    }: ProjectFlags & { readonly stack: string; readonly previewMs?: number | undefined },
  ): Promise<ComposeCli> {
    const { machine, docker } = deps;
    const { environment, files } = machine;
    const first = file[0] ?? environment['COMPOSE_FILE']?.split(':')[0];
    const directory = first
      ? dirname(files.absolute(first))
      : (nearestProject(files.absolute('.'), docker) ?? files.absolute('.'));
    const areEnvFilesGiven = envFile.length > 0;
    const paths = areEnvFilesGiven ? envFile : usualFiles(deps, directory, file.length > 0);
    const isPreview = previewMs !== undefined;
    const areNamed = areEnvFilesGiven || Boolean(environment['COMPOSE_ENV_FILES']);
    const withheld = isPreview && !areNamed ? paths.filter((path) => isUntracked(docker, path)) : [];
    const open = (some: readonly string[]) => Promise.all(some.map((path) => openEnvFile(deps, directory, path)));
    const envFiles = await open(paths.filter((path) => !withheld.includes(path)));
    const withheldFiles = await open(withheld);
    const needsFlags = areEnvFilesGiven || withheld.length > 0 || envFiles.some(({ isCopy }) => isCopy);
    // Without any such flag, Compose would find the withheld files by itself.
    const flagged = envFiles.length === 0 ? ['/dev/null'] : envFiles.map(({ path }) => path);
    const variables = needsFlags ? flagged.map((path) => `--env-file=${path}`) : [];
    const mayNameFiles =
      directory !== files.absolute('.') ||
      'COMPOSE_FILE' in environment ||
      envFiles.some(({ bytes }) => Buffer.from(bytes).includes('COMPOSE_'));
    const selection = [...file.map((path) => `--file=${path}`), ...profile.map((name) => `--profile=${name}`)];
    const input = file.includes('-') ? decodeText(await machine.readInput(FILE_BYTES_MAX), '--file -') : undefined;
    return new ComposeCli(deps, {
      stack,
      isPreview,
      directory,
      selection,
      variables,
      input,
      mayNameFiles,
      envFiles,
      areEnvFilesGiven,
      withheldFiles,
    });
  }

  /**
   * The variables that the swarm stores for the stack, and the list of env files that its last deployment used. They
   * are read only once.
   */
  known(): Promise<KnownVariables> {
    return (this.#known ??= knownVariables(this.deps, this.invocation.stack));
  }

  /**
   * Treats these variables as stored from now on, as a takeover needs before it has stored them. Values that the swarm
   * really has take precedence.
   */
  async assume(variables: readonly StackVariable[]): Promise<void> {
    if (variables.length === 0) return;
    const known = await this.known();
    this.#known = Promise.resolve({ ...known, variables: merged(variables, known.variables) });
    this.#cached = {};
  }

  /**
   * Starts the Compose commands whose output `read` needs, so that they run while the client queries the swarm. Their
   * errors are thrown later, by the methods that use the output.
   * @param needsAllServices whether `allServices` will be called too.
   */
  startReading(needsAllServices: boolean): void {
    void Promise.allSettled([this.#readPlain(), this.written(), needsAllServices && this.#listAllServices()]);
  }

  /** The files under each service's `env_file`, by the name that the service has in the Compose files. */
  serviceFiles(): Promise<Named<readonly EnvFile[]>> {
    return (this.#cached.serviceFiles ??= this.#readServiceFiles());
  }

  /**
   * Reads the project. In the result, services have their swarm names, and every secret and config has a `file` unless
   * it is external or has a driver.
   * @param only the service of a one-off command, under its name in the Compose files.
   */
  async read(remarks: Remarks, only?: string): Promise<Project> {
    const [plain, last, raw, byService] = await Promise.all([
      this.#readPlain(),
      this.#envOverrides(),
      this.written(),
      this.serviceFiles(),
    ]);
    const { printed: whole, warnings } = await this.#parsed(
      plain && last.length === 0 ? plain : await this.#run(CONFIG),
    );
    const printed = only === undefined ? whole : withOnlyService(whole, only);
    const ofServices = Object.keys({ ...printed.services }).flatMap((name) => byService[name] ?? []);
    for (const { path, bytes } of [...this.invocation.envFiles, ...ofServices]) {
      const text = bytes && misreadingOf(bytes);
      if (text !== undefined) remarks.note('misread-file', path, text);
    }
    for (const warning of warnings) this.#reportWarning(warning, remarks);
    if (Object.keys({ ...printed.services }).length === 0) {
      throw invalid('the project has no active service: add one, or use --profile');
    }
    for (const name of Object.keys(printed.services)) this.#writtenNames.set(swarmName(name), name);
    const project = withSwarmNames(await this.#withStoredBraces(printed), remarks);
    return {
      ...project,
      services: await this.#withHostPathRules(this.#withOneProjectPath(project.services)),
      secrets: await this.#withFiles('secrets', mountedPayloads(printed, 'secrets'), remarks, raw.secrets),
      configs: await this.#withFiles('configs', mountedPayloads(printed, 'configs'), remarks),
    };
  }

  /**
   * Lists the variables that are not set, and so are empty or take their defaults. It checks those that the project
   * refers to, and those in `further`. An old Compose cannot list the project's variables, so only `further` is checked
   * then.
   */
  async unsetVariables(further: readonly string[] = []): Promise<readonly string[]> {
    const { code, out } = await this.#run(['config', '--variables', '--format=json']);
    // Some versions of Compose print a table despite `--format=json`, so both forms are parsed.
    const output = code === 0 ? out : '';
    const listed = output.startsWith('{')
      ? Object.keys(JSON.parse(output) as object)
      : (output.match(/(?<=\n)\w+/g) ?? []);
    const names = [...listed, ...further];
    const values = await this.#values(names);
    return names.filter((name) => values[name] === null).sort();
  }

  /** The names of all services, also of those whose profile is off. */
  async allServices(): Promise<readonly string[]> {
    const { code, out, err } = await this.#listAllServices();
    if (code !== 0) throw invalid(`with all profiles: ${failureText(messageOf(err), this.invocation)}`);
    return out.split('\n').filter(Boolean).map(swarmName);
  }

  /**
   * The paths of this machine that a service of any profile mounts writable. Undefined if Compose cannot read all
   * profiles, as when one of them lacks a variable.
   */
  async writableSources(): Promise<readonly string[] | undefined> {
    const { code, out } = await this.#run(['--profile=*', 'config', '--format=json']);
    if (code !== 0) return undefined;
    const { services } = parseProject(out);
    return Object.values(this.#withOneProjectPath(services))
      .flatMap(({ volumes = [] }) => volumes)
      .flatMap(({ type, source, read_only }) => (type === 'bind' && read_only !== true ? (source ?? []) : []));
  }

  /**
   * Finds the bind mounts whose sources are written relative to the project or to `~`. Returns their written form, such
   * as `../shared`, by absolute path.
   */
  async relativePaths(project: Project): Promise<ReadonlyMap<string, string>> {
    const { code, out } = await this.#run(['config', '--no-path-resolution', '--format=json']);
    // Early versions of Compose 2 lack `--no-path-resolution`. No path counts as relative then.
    const written = code === 0 ? withKeys(parseProject(out).services, swarmName) : {};
    return new Map(
      Object.entries(project.services).flatMap(([name, { volumes = [] }]) =>
        volumes.flatMap(({ type, source = '', target }) => {
          const text = written[name]?.volumes?.find((one) => one.target === target)?.source ?? '';
          return type === 'bind' && /^[.~]/.test(text) ? [[source, text] as const] : [];
        }),
      ),
    );
  }

  /** The name that `docker compose up` gives the project. */
  async usualName(): Promise<string> {
    const { selection, input, stack } = this.invocation;
    const nameBy = async (words: readonly string[]) => rawProjectIn(await this.#call(selection, words, { input })).name;
    // The first attempt fails if this checkout lacks a required variable or env file. The second needs neither.
    return (await nameBy(['config', '--format=json'])) ?? (await nameBy(RAW)) ?? stack;
  }

  /** The absolute paths of the Compose files. Undefined if one of them is read from standard input. */
  async files(): Promise<readonly string[] | undefined> {
    return this.invocation.input === undefined ? this.filesOnDisk() : undefined;
  }

  /** The absolute paths of the Compose files, except the one on standard input. */
  async filesOnDisk(): Promise<readonly string[]> {
    const named = this.invocation.selection.flatMap((flag) => /^--file=(.*)/s.exec(flag)?.[1] ?? []);
    const paths = named.length > 0 ? named.filter((path) => path !== '-') : await this.#foundFiles();
    return paths.map((path) => this.deps.machine.files.absolute(path));
  }

  /**
   * The value of a variable as Compose sees it, from the shell, the env files or the stored variables. Empty if it is
   * not set.
   */
  async variable(name: string): Promise<string> {
    if (!(await this.#mayBeSet(name))) return '';
    return (await this.#values([name]))[name] ?? '';
  }

  /** The name that a service has in the Compose files. */
  writtenName(name: string): string {
    return this.#writtenNames.get(name) ?? name;
  }

  /**
   * Runs `docker compose build`, shows or reports its output, and returns whether it succeeded.
   * @param override a Compose file that is merged last.
   */
  async build(
    services: readonly string[],
    override: { readonly services: Named<object> },
    { pull, cache }: BuildFlags,
  ): Promise<boolean> {
    const written = (name: string): string => this.writtenName(name);
    const last = this.deps.docker.temporaryFile(
      JSON.stringify({ ...override, services: withKeys(override.services, written) }),
    );
    const flags = [...(pull === true ? ['--pull'] : []), ...(cache === false ? ['--no-cache'] : [])];
    const words = ['build', ...flags, '--', ...services.map(written)];
    const { report, hidesBuild = false } = this.deps;
    const event = { kind: 'build-output', services: services.map(written) } as const;
    if (hidesBuild) await report({ ...event, state: 'running', output: '' });
    // BuildKit fills the values of arguments into the titles of its steps.
    const mask = await this.#mask();
    const options = { isShown: !hidesBuild, mask };
    const { code, out, err } = await this.#runWith([...(await this.#envOverrides()), last], words, options);
    if (hidesBuild)
      await report({
        ...event,
        state: code === 0 ? 'done' : 'failed',
        output: `${out}\n${err}`.split('\n').map(mask).join('\n'),
      });
    return code === 0;
  }

  /** The project before interpolation. Empty if this version of Compose cannot print it. */
  written(): Promise<RawProject> {
    return (this.#cached.raw ??= this.#runWith([], RAW).then(rawProjectIn));
  }

  /**
   * Adds the key `x-#stored` to each service, so that braces from stored variables can be told from templates in the
   * Compose files. For that it reads the project a second time, with {@link BRACE_MARK} in place of the stored braces.
   */
  async #withStoredBraces(project: Project): Promise<Project> {
    const known = await this.known();
    if (!known.variables.some(({ value }) => value.includes('{{'))) return project;
    const variables = known.variables.map((one) =>
      one.value.includes('{{') ? { ...one, value: one.value.replaceAll('{', BRACE_MARK) } : one,
    );
    const second = new ComposeCli(this.deps, this.invocation);
    second.#known = Promise.resolve({ ...known, variables });
    const { printed } = await second.#parsed(await second.#run(['config', '--format=json']));
    const services = mapValues(project.services, (service, name) => ({
      ...service,
      'x-#stored': printed.services[name]?.environment ?? {},
    }));
    return { ...project, services };
  }

  /**
   * Reads the project without the override file of `#envOverrides`. Most projects need no such file, so this can run
   * while the services' env files are still being searched. Undefined if the stack has stored variables for an
   * `env_file`, which do need it.
   */
  #readPlain(): Promise<DockerResult | undefined> {
    return (this.#cached.plain ??= this.known().then(({ variables }) =>
      variables.every(({ file }) => file === DOT_ENV) ? this.#runWith([], CONFIG) : undefined,
    ));
  }

  #listAllServices(): Promise<DockerResult> {
    return (this.#cached.allServices ??= this.#run(['--profile=*', 'config', '--services']));
  }

  /**
   * Whether the shell, an env file or the stored variables mention this variable. If not, it is unset, and Compose need
   * not be run to find its value.
   */
  async #mayBeSet(name: string): Promise<boolean> {
    const isInFile = this.invocation.envFiles.some(
      ({ bytes }) => bytes === undefined || Buffer.from(bytes).includes(name),
    );
    const isStored = (await this.known()).variables.some((one) => one.name === name);
    return name in this.deps.machine.environment || isInFile || isStored;
  }

  async #readServiceFiles(): Promise<Named<readonly EnvFile[]>> {
    const { docker, machine } = this.deps;
    const { directory } = this.invocation;
    const written = mapValues((await this.written()).services, ({ env_file = [] }) =>
      [env_file].flat().map((one) => (typeof one === 'string' ? { path: one } : one)),
    );
    const paths = [...new Set(Object.values(written).flatMap((files) => files.map(({ path }) => path)))];
    const hasVariables = paths.some((path) => path.includes('$'));
    const filled = hasVariables ? ((await this.#sample({ command: paths })).command ?? []) : paths;
    const found = new Map<string | undefined, EnvFile>();
    for (const [at, text] of filled.entries()) {
      // Compose takes a path that starts with a variable for relative, and prefixes the project's folder. That prefix
      // is removed if the variable has turned out to hold an absolute path.
      const path = resolve(directory, text.replace(`${directory}//`, '/'));
      const [file] = docker.filesAt(path, 1) ?? [];
      const isReadable = file?.isPlain === true && file.path === '' && file.size <= FILE_BYTES_MAX;
      // Errors are ignored here, because Compose itself reports a required file that it cannot read.
      const bytes = isReadable ? await machine.readFile(path, FILE_BYTES_MAX).catch(() => undefined) : undefined;
      found.set(paths[at], { file: fileName(directory, path), path, bytes });
    }
    return mapValues(written, (files) =>
      files.map((one) => ({ file: one.path, bytes: undefined, ...one, ...found.get(one.path) })),
    );
  }

  /**
   * Writes the override file that adds the stored variables to each service's `env_file`. Returns a list with its path,
   * or an empty list if no such file is needed.
   */
  #envOverrides(): Promise<readonly string[]> {
    return (this.#cached.envOverrides ??= this.known().then(async ({ variables }) => {
      const byService = variables.length === 0 ? {} : await this.serviceFiles();
      return [envOverrides(this.deps, this.invocation.directory, byService, variables) ?? []].flat();
    }));
  }

  /** The `--env-file` flags for interpolation, including a file with the stored variables. */
  #variableFlags(): Promise<readonly string[]> {
    return (this.#cached.flags ??= this.known().then(({ variables }) => {
      const stored = variables.filter(({ file }) => file === DOT_ENV);
      if (stored.length === 0) return this.invocation.variables;
      return withStored(this.deps, this.invocation, stored).map((path) => `--env-file=${path}`);
    }));
  }

  /** The files that Compose reads if the command names none. */
  async #foundFiles(): Promise<readonly string[]> {
    const { directory, mayNameFiles } = this.invocation;
    const isStored = (await this.known()).variables.some(({ name }) => name === 'COMPOSE_FILE');
    const sample =
      mayNameFiles || isStored
        ? await this.#sample({ environment: ['COMPOSE_FILE', 'COMPOSE_PATH_SEPARATOR'] }, '.')
        : {};
    const { COMPOSE_FILE, COMPOSE_PATH_SEPARATOR } = sample.environment ?? {};
    if (COMPOSE_FILE) return COMPOSE_FILE.split(COMPOSE_PATH_SEPARATOR || delimiter);
    return [DEFAULT_FILES, OVERRIDE_FILES].flatMap(
      (names) => names.map((name) => join(directory, name)).find((path) => this.deps.docker.exists(path)) ?? [],
    );
  }

  async #run(words: readonly string[]): Promise<DockerResult> {
    return this.#runWith(await this.#envOverrides(), words);
  }

  /**
   * Runs a Compose command on the project.
   * @param last Compose files that are merged after the project's own.
   */
  async #runWith(last: readonly string[], words: readonly string[], options: RunOptions = {}): Promise<DockerResult> {
    const { stack, selection, input } = this.invocation;
    const flags = [`--project-name=${stack}`, ...selection];
    const hasFileFlag = selection.some((flag) => flag.startsWith('--file='));
    if (last.length === 0 || hasFileFlag)
      return this.#call(flags, [...last.map((path) => `--file=${path}`), ...words], { ...options, input });
    // The files are named in COMPOSE_FILE, because with --file, Compose would no longer read the .env of the current
    // folder.
    const variables = {
      COMPOSE_FILE: [...(await this.#foundFiles()), ...last].join('\n'),
      COMPOSE_PATH_SEPARATOR: '\n',
    };
    return this.#call(flags, words, { ...options, input, variables });
  }

  async #call(flags: readonly string[], words: readonly string[], options: RunOptions): Promise<DockerResult> {
    const args = ['compose', ...flags, ...(await this.#variableFlags()), ...words];
    return this.deps.docker.run(args, options, this.deps.connection.signal);
  }

  /**
   * A Compose file may mount the project's files by their real path, although the shell has reached the project through
   * a symbolic link. Such sources get the shell's path, so that they count as the project's files either way.
   */
  #withOneProjectPath(services: Named<ProjectService>): Named<ProjectService> {
    const { directory } = this.invocation;
    const real = this.deps.docker.realPath?.(directory) ?? directory;
    if (real === directory) return services;
    const inProject = (mount: Mount): Mount => {
      const { type, source = '' } = mount;
      const hasRealPath = type === 'bind' && isWithin(source, real) && !isWithin(source, directory);
      return hasRealPath ? { ...mount, source: join(directory, relative(real, source)) } : mount;
    };
    return mapValues(services, (service) =>
      service.volumes === undefined ? service : { ...service, volumes: service.volumes.map(inProject) },
    );
  }

  /**
   * Sets `create_host_path` on the bind mounts for which Compose has not printed it. Compose 2 omits the key if it is
   * false, and Compose 5 omits it if it is true. Some builds of Compose have no version number, so a sample project
   * shows which rule applies.
   */
  async #withHostPathRules(services: Named<ProjectService>): Promise<Named<ProjectService>> {
    const isUnclear = ({ type, source = '', bind }: Mount): boolean =>
      type === 'bind' &&
      bind !== undefined &&
      bind.create_host_path === undefined &&
      !(isWithin(source, this.invocation.directory) && this.deps.docker.exists(source));
    if (!Object.values(services).some(({ volumes }) => volumes?.some(isUnclear))) return services;
    const sample = await this.#sample({ volumes: ['/a:/b'] });
    const create_host_path = sample.volumes?.[0]?.bind?.create_host_path === undefined;
    return mapValues(services, (service) => ({
      ...service,
      volumes: (service.volumes ?? []).map((one) =>
        isUnclear(one) ? { ...one, bind: { ...one.bind, create_host_path } } : one,
      ),
    }));
  }

  /**
   * Turns a warning of Compose into a note. Under sudo, an unset variable is refused, because sudo may have hidden it.
   */
  #reportWarning(warning: string, remarks: Remarks): void {
    const unset = /"(\w+)" variable is not set/.exec(warning)?.[1];
    if (unset === undefined) {
      if (!OBSOLETE_VERSION.test(warning)) remarks.note('compose-warning', 'docker compose', warning);
    } else if (this.deps.machine.environment['SUDO_USER'] === undefined) {
      remarks.note('unset-variable', 'docker compose', 'these variables are not set, and so empty:', { about: unset });
    } else {
      const remedy = `use sudo --preserve-env=${unset}, or set it in .env, where it may be empty`;
      remarks.refuse(`\${${unset}}`, `it is not set, and sudo hides the variables of your shell: ${remedy}`);
    }
  }

  /**
   * Checks the files of secrets or configs, and writes a temporary file for each that has `content` or `environment`.
   */
  async #withFiles(
    kind: 'secrets' | 'configs',
    payloads: Named<Payload> | undefined,
    remarks: Remarks,
    raw?: RawProject['secrets'],
  ): Promise<Named<Payload>> {
    const values = await this.#values(Object.values(payloads ?? {}).flatMap(({ environment }) => environment ?? []));
    return mapValues(payloads, (payload, key) => {
      const { external, driver, file, environment, content = '' } = payload;
      if (external === true || driver !== undefined) return payload;
      if (file !== undefined) {
        const isFile = this.deps.docker.exists(file) && !this.deps.docker.exists(`${file}/.`);
        if (!isFile) remarks.refuse(`${kind}.${key}.file`, `${file} is not a file: create it, or correct the path`);
        const found = this.deps.docker.filesAt(file, 1)?.[0];
        const { size = 0 } = found ?? {};
        if (isFile && size >= PAYLOAD_BYTES_LIMITS[kind]) {
          const limit = `${kind} must have less than ${PAYLOAD_BYTES_LIMITS[kind]}`;
          remarks.refuse(
            `${kind}.${key}.file`,
            `${file} has ${size} bytes, and ${limit}: correct the path, or mount it under volumes`,
          );
        }
        return { ...payload, found };
      }
      const text = environment === undefined ? content : (values[environment] ?? raw?.[key]?.['x-#value'] ?? '');
      const remedy = environment === undefined ? 'give it content' : `set ${environment} in .env`;
      if (text === '') remarks.refuse(`${kind}.${key}`, `a swarm has no empty ${kind}: ${remedy}`);
      return { ...payload, file: this.deps.docker.temporaryFile(text) };
    });
  }

  /**
   * The values that Compose gives these variables, or null for an unset variable. Compose prints values only in a
   * service's environment, so they are read from a sample service.
   */
  async #values(names: readonly string[]): Promise<Named<string | null>> {
    return names.length === 0 ? {} : ((await this.#sample({ environment: [...new Set(names)] })).environment ?? {});
  }

  /** Has Compose print a project of one service with these keys, using the real project's folder and variables. */
  async #sample(keys: object, directory = this.invocation.directory): Promise<ProjectService> {
    const { stack } = this.invocation;
    const args = [`--project-name=${stack}`, `--project-directory=${directory}`, '--file=-'];
    const input = JSON.stringify({ services: { s: { image: 'i', ...keys } } });
    const { printed } = await this.#parsed(await this.#call(args, ['config', '--format=json'], { input }));
    return printed.services['s'] ?? {};
  }

  /** Hides the stored values, and whatever looks like a credential, in a line that Compose has printed. */
  async #mask(): Promise<(line: string) => string> {
    return valueMask([], [], { values: (await this.known()).variables.map(({ value }) => value) });
  }

  /** Parses the output of `docker compose config`, or throws its error with the stored values hidden. */
  async #parsed({ code, out, err }: DockerResult): Promise<{ printed: Project; warnings: string[] }> {
    const warnings = [...new Set(err.split('\n').filter(Boolean).map(messageOf))];
    if (code !== 0) throw invalid(failureText((await this.#mask())(warnings.join('; ')), this.invocation));
    return { printed: parseProject(out), warnings };
  }
}

function rawProjectIn({ code, out }: DockerResult): RawProject {
  return code === 0 && out.startsWith('{') ? (JSON.parse(out) as RawProject) : {};
}

function nearestProject(directory: string, docker: DockerCommand): string | undefined {
  if (DEFAULT_FILES.some((name) => docker.exists(join(directory, name)))) return directory;
  return directory === dirname(directory) ? undefined : nearestProject(dirname(directory), docker);
}
