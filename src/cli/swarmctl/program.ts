import { Command, CommanderError, Option } from 'commander';

import {
  Code,
  errorText,
  isSwarmError,
  oneLine,
  type Clock,
  type Disk,
  type Random,
  type SwarmError,
} from '../../base/index.js';
import type { StackFileDeps } from '../../client/stack-file/read-stack-file.js';
import type { Grant, Manager } from '../../dashboard/index.js';
import { ProjectRefused, type DeployTools } from '../../features/compose/client/deps.js';
import { ArgumentError } from '../../features/connection.js';
import type { Workstation } from '../../features/machines/client/machine.js';
import { isContextName } from '../../features/machines/client/ssh-target.js';
import { DEFAULT_SOCKET, otherManagerRemedy } from '../../features/manager-address.js';
import type { BackupCrypto, ScryptCost } from '../../features/operator/manager/index.js';
import { TimeLimit } from '../../features/time-limit.js';
import type { ContextChannel } from '../../platform/docker-command/dial-context.js';
import type { SocketProblem } from '../../platform/storage/user-paths.js';
import { isConnectionError, type RpcChannel } from '../../rpc/index.js';
import { commandTree, type CommandEntry } from '../command-tree.js';
import { normalizeSwitches, withShortTail } from './arguments.js';
import { dockerHint } from './docker-hint.js';
import { examplesOf } from './help/examples.js';
import { helpFormat, helpPage } from './help/pages.js';
import { Failure } from './render/report.js';
import { timeoutOf } from './service/wait-flags.js';
import { Session, type GlobalFlags } from './session.js';
import { otherSpellings } from './spellings.js';
import type { Terminal } from './terminal.js';
import { UsageError } from './usage-error.js';
import { splitList, splitPairs } from './values/csv.js';

/** Exit codes. 130 is what shells report after an interrupt. */
export const EXIT = { ok: 0, failed: 1, usage: 2, interrupted: 130 } as const;

/** Everything outside the program. */
export interface World extends DeployTools, StackFileDeps {
  readonly environment: Readonly<Record<string, string | undefined>>;
  readonly terminal: Terminal;
  readonly clock: Clock;
  /** Aborts when the user interrupts the program. */
  readonly signal: AbortSignal;
  /** For commands that write files. */
  readonly files: BackupFiles;
  /** For commands that serve a page. */
  readonly web: {
    /**
     * Serves the dashboard on a port of 127.0.0.1; 0 means any free port. The commands that the dashboard shows contain
     * `socket`.
     */
    openDashboard(port: number, manager: Manager, socket: string | undefined): Promise<OpenDashboard>;
  };
  /** ssh, packages and docker contexts. Absent where there is no machine. */
  readonly openMachines?: () => Promise<Workstation>;
  dial(path: string): RpcChannel;
  /** Connects to the manager behind a docker context. */
  dialContext(name: string): Promise<ContextChannel>;
  /** Throws if the manager's release is too old. Absent where all programs are of one build. */
  readonly checkRelease?: (session: Session) => Promise<void>;
  /** Why a connection to a socket fails; undefined if it succeeds. */
  socketProblem(path: string): Promise<SocketProblem | undefined>;
}

/** A dashboard that is being served. */
export interface OpenDashboard extends AsyncDisposable {
  readonly port: number;
  /** Creates a login link that works once, and returns its path. */
  newLink(grant: Grant): string;
}

/** The action of a command, with its operands and its own options. */
export type Body<O> = (session: Session, args: readonly string[], options: O) => Promise<void>;

/** The description of a command, without its action. */
export interface CommandShape {
  /** Name and operands in commander's syntax: `inspect <node>`. */
  readonly usage: string;
  /** What the help shows after the command's name, if it has several forms. */
  readonly synopsis?: string;
  readonly aliases?: readonly string[];
  readonly description: string;
  readonly options?: readonly Option[];
  /** Exit code if the command fails completely. Default: 1. */
  readonly failureCode?: number;
  /** Runs if the user gives only the noun. */
  readonly isDefault?: boolean;
  /** Its options end at the first operand: the rest is a command line of its own. */
  readonly endsWithCommand?: boolean;
}

/** File access and encryption for backups. */
export interface BackupFiles {
  readonly disk: Disk;
  readonly random: Random;
  readonly crypto: BackupCrypto;
  /** Cost of the key derivation. Default: about half a second. */
  readonly cost?: ScryptCost;
  absolute(path: string): string;
}

/** A failure whose message has already been printed. */
export class ReportedFailure extends Error {}

/** Ends the program silently, with the exit code of a command that ran in a task. */
export class CommandExit extends Error {
  constructor(readonly exitCode: number) {
    super(`exit code ${exitCode}`);
  }
}

/** The command line. It provides global flags, one connection per command, and uniform error reports. */
export class Program {
  readonly #world: World;
  readonly #whole: () => Promise<Program>;
  readonly #root: Tool;
  /** Help and version texts from commander. They are written after parsing. */
  readonly #printed: { out: string; err: string } = { out: '', err: '' };
  /** Exit code if the current command fails. */
  #failureCode: number = EXIT.failed;
  #session: Session | undefined;
  #isHelpComplete = false;

  /** @param whole for a program with only some nouns: the one with all, because a hint may name any command. */
  constructor(world: World, whole: () => Promise<Program> = async () => this) {
    this.#world = world;
    this.#whole = whole;
    this.#root = new Tool('swarmctl')
      .description('Controls a swarm through one of its managers: by its control socket, or by a docker context.')
      .version(world.version, '-v, --version')
      .exitOverride()
      .enablePositionalOptions()
      .configureHelp(helpFormat(() => this.#isHelpComplete))
      .configureOutput({
        writeOut: (text) => (this.#printed.out += text),
        writeErr: (text) => (this.#printed.err += text),
        outputError: () => undefined,
      });
    addGlobalFlags(this.#root, world.environment);
    this.#root
      .command('help [words...]')
      .description('Show the help of a command, or the topics compose and labels')
      .allowUnknownOption()
      .action((words: string[]) => world.terminal.write(helpPage(this.#root, words)));
  }

  /** All commands, for completion and manual pages. */
  get tree(): CommandEntry {
    return commandTree(this.#root, examplesOf);
  }

  /** Adds a group of commands for one kind of object. */
  noun(name: string, description: string, aliases: readonly string[] = [], parent?: Noun): Noun {
    const command = (parent?.group ?? this.#root).command(name).description(description);
    for (const alias of aliases) command.alias(alias);
    addGlobalFlags(command, this.#world.environment);
    return new Noun(command, (shape, body) => this.#add(command, shape, body));
  }

  /** Adds a command without a noun. */
  command<O>(shape: CommandShape, body: Body<O>): void {
    this.#add(this.#root, shape, body);
  }

  /** Runs the command in the arguments, and returns the exit code. */
  async run(args: readonly string[]): Promise<number> {
    const { terminal } = this.#world;
    this.#isHelpComplete = terminal.columns === undefined && args.includes('--help');
    try {
      await this.#root.parseAsync([...args], { from: 'user' });
      return EXIT.ok;
    } catch (error) {
      if (this.#printed.out !== '') await terminal.write(this.#printed.out);
      if (this.#printed.err !== '') await terminal.writeError(this.#printed.err);
      return await this.#report(error, args);
    }
  }

  #add<O>(parent: Command, shape: CommandShape, body: Body<O>): void {
    const { usage, aliases = [], description, options = [], failureCode = EXIT.failed, isDefault = false } = shape;
    const command = parent.command(usage, { isDefault }).description(description);
    if (shape.synopsis !== undefined) command.usage(shape.synopsis);
    for (const alias of aliases) command.alias(alias);
    if (shape.endsWithCommand === true) command.passThroughOptions();
    for (const option of options) command.addOption(option);
    // Scripts pass it to every command, also to one that asks nothing.
    if (!options.some(({ long }) => long === '--yes')) command.addOption(new Option('-y, --yes').hideHelp());
    addGlobalFlags(command, this.#world.environment);
    for (const option of otherSpellings(options)) command.addOption(option);
    command.action(async () => {
      this.#failureCode = failureCode;
      await this.#perform(command, body);
    });
  }

  async #perform<O>(command: Command, body: Body<O>): Promise<void> {
    const { terminal, clock, environment } = this.#world;
    const flags = globalFlags(command, environment);
    using timeLimit = new TimeLimit(clock, timeoutOf(command.opts()), this.#world.signal);
    const { signal } = timeLimit;
    const { context, socket } = flags;
    const channel: ContextChannel =
      context === undefined ? this.#world.dial(socket) : await this.#world.dialContext(context);
    const session = new Session(flags, channel, terminal, clock, signal, environment, timeLimit);
    session.showsValues = command.opts()['showValues'] === true;
    this.#session = session;
    try {
      await this.#world.checkRelease?.(session);
      await body(session, command.args, command.opts<O & object>());
      await channel.rememberManagers?.(signal).catch(() => undefined);
    } catch (error) {
      if (error instanceof Failure) throw error;
      if (timeLimit.failure !== undefined) throw timeLimit.failure;
      if (!isSwarmError(error, Code.UNAVAILABLE)) throw error;
      throw await (context === undefined ? this.#reachable(error, socket) : stillAdmitted(error, session));
    } finally {
      channel.close();
      await session.report.settle();
    }
  }

  /** Replaces the error by a more helpful one if the socket does not accept connections. */
  async #reachable(error: Error, socket: string): Promise<Error> {
    const problem = await this.#world.socketProblem(socket);
    if (problem === undefined) return error;
    const { cause, isDenied } = problem;
    if (isDenied) {
      return new Error(
        `${socket} is not accessible to this user (${cause}): run swarmctl as root, such as with sudo; ` +
          'members of the group docker can use the docker command, where swarmd serves it with --engine-api',
      );
    }
    const remedy =
      `start swarmd, or ${otherManagerRemedy(await this.#contexts())}; ` +
      'a running swarmd has no control socket while it is a worker, locked or in no swarm, or has a damaged log (see docker info)';
    return new Error(`no manager listens at ${socket} (${cause}): ${remedy}`);
  }

  /** The docker contexts of this computer, for a hint. It has none if it lacks the docker command. */
  async #contexts(): Promise<readonly string[]> {
    try {
      const workstation = await this.#world.openMachines?.();
      return (await workstation?.contexts(this.#world.signal)) ?? [];
    } catch {
      return [];
    }
  }

  async #report(error: unknown, args: readonly string[]): Promise<number> {
    if (error instanceof CommandExit) return error.exitCode;
    if (error instanceof ReportedFailure || error instanceof ProjectRefused) return EXIT.failed;
    if (error instanceof CommanderError && error.exitCode === 0) return EXIT.ok;
    if (this.#world.signal.aborted) {
      await this.#session?.report.failure(error, true);
      return EXIT.interrupted;
    }
    const isHelp = error instanceof CommanderError && error.code === 'commander.help';
    const isUsage = error instanceof CommanderError || error instanceof UsageError || error instanceof ArgumentError;
    const hint = error instanceof CommanderError ? dockerHint(error, args, (await this.#whole()).#root) : undefined;
    const shown =
      error instanceof CommanderError && hint !== undefined ? `${error.message.split('\n')[0]} (${hint})` : error;
    if (this.#session !== undefined) await this.#session.report.failure(shown);
    else if (!isHelp) await this.#world.terminal.writeError(errorLine(shown));
    return isUsage ? EXIT.usage : this.#failureCode;
  }
}

/** A manager cuts the connection of a user whom it has removed. It tells why at the next attempt. */
async function stillAdmitted(error: SwarmError, { health, call }: Session): Promise<unknown> {
  if (!isConnectionError(error) || error.details['connection'] === 'not made') return error;
  return health.check({}, call).then(
    () => error,
    (refusal: unknown) => (isSwarmError(refusal, Code.PERMISSION_DENIED) ? refusal : error),
  );
}

export class Noun {
  constructor(
    readonly group: Command,
    readonly command: <O>(shape: CommandShape, body: Body<O>) => void,
  ) {}
}

/** A command whose switches accept `=true` and `=false`. */
class Tool extends Command {
  #endsWithCommand = false;

  override passThroughOptions(): this {
    this.#endsWithCommand = true;
    return super.passThroughOptions();
  }

  override createCommand(name?: string): Tool {
    return new Tool(name);
  }

  override parseOptions(given: string[]): ReturnType<Command['parseOptions']> {
    const known = this.options.map(({ long, short, required, optional }) => ({
      long,
      short,
      takesValue: required || optional,
    }));
    const args = known.some(({ long }) => long === '--tail') ? withShortTail(given, known) : given;
    return super.parseOptions(normalizeSwitches(args, known, this.#endsWithCommand || this.commands.length > 0));
  }
}

function errorLine(error: unknown): string {
  return `swarmctl: ${oneLine(errorText(error).replace(/^error: /, ''))}\n`;
}

/** An option with a comma-separated list. If the user repeats it, the lists are joined. */
export function listOption(flags: string, description: string, split = splitList): Option {
  const option = new Option(flags, description);
  const name = option.long ?? flags;
  return option.argParser((text: string, previous: readonly string[] | undefined) => [
    ...(previous ?? []),
    ...split(name, text),
  ]);
}

/** A list of `key=value`, whose values may contain commas. */
export function pairsOption(flags: string, description: string): Option {
  return listOption(flags, description, splitPairs);
}

/** The options with which an update changes labels. */
export function labelOptions(replaces = 'replace all labels (key=value)'): readonly Option[] {
  return [
    repeatedOption('--label-add <key=value>', 'add or change a label; may be repeated'),
    listOption('--label-rm <list>', 'remove labels by key'),
    pairsOption('--label <list>', replaces),
  ];
}

/** An option that may be repeated. Each value is used unchanged. */
export function repeatedOption(flags: string, description: string): Option {
  return new Option(flags, description).argParser((text: string, previous: readonly string[] | undefined) => [
    ...(previous ?? []),
    text,
  ]);
}

/** A switch with a positive and a negative form: `--name` and `--no-name`. */
export function switchOptions(name: string, description: string): readonly Option[] {
  return [new Option(`--${name}`, description), new Option(`--no-${name}`).hideHelp()];
}

/** Adds the global flags, so that they work before and after every command. A command's own flag comes first. */
function addGlobalFlags(command: Command, environment: World['environment']): void {
  const socket = environment['SWARM_SOCKET'] ?? DEFAULT_SOCKET;
  const globals = [
    new Option('-s, --socket <path>', `control socket of the manager (env SWARM_SOCKET; default ${socket})`),
    new Option('--context <name>', 'docker context of the manager, instead of the socket (env SWARM_CONTEXT)'),
    new Option('-n, --no-resolve', 'show ids instead of names'),
    new Option('--format <format>', 'output format (default table)').choices(['table', 'json']),
    new Option('--json', 'short for --format json'),
    new Option('--verbose', 'show every step and detail'),
  ];
  const own = new Set(command.options.map(({ long }) => long));
  for (const option of globals) if (!own.has(option.long)) command.addOption(option.helpGroup('Global options:'));
}

function globalFlags(command: Command, environment: World['environment']): GlobalFlags {
  const given: Partial<GlobalFlags> & { format?: string } = {};
  for (let at: Command | null = command; at !== null; at = at.parent) {
    for (const key of ['socket', 'context', 'resolve', 'format', 'json', 'verbose']) {
      if (at.getOptionValueSource(key) === 'cli' && !Object.hasOwn(given, key)) {
        Object.assign(given, { [key]: at.getOptionValue(key) as unknown });
      }
    }
  }
  const environmentSocket = environment['SWARM_SOCKET'] ?? '';
  const socket = given.socket ?? (environmentSocket === '' ? DEFAULT_SOCKET : environmentSocket);
  return {
    socket: socket.replace(/^unix:\/\//, ''),
    context: contextOf(given, environment),
    resolve: given.resolve ?? true,
    json: given.format === undefined ? given.json === true : given.format === 'json',
    verbose: given.verbose === true,
  };
}

/** A flag comes before a variable. DOCKER_HOST and DOCKER_CONTEXT select nothing: they are set for other reasons. */
function contextOf(
  given: { readonly socket?: string; readonly context?: string | undefined },
  environment: World['environment'],
): string | undefined {
  if (given.socket !== undefined) {
    if (given.context !== undefined) throw new UsageError('--socket and --context both name the manager: give one');
    return undefined;
  }
  const context = given.context ?? (environment['SWARM_CONTEXT'] || undefined);
  if (context === undefined || isContextName(context)) return context;
  const remedy = 'docker context ls lists them, and docker context create NAME --docker host=ssh://USER@HOST makes one';
  throw new UsageError(`context ${JSON.stringify(context)}: is not the name of a docker context: ${remedy}`);
}
