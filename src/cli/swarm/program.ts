import { Argument, Command, Option } from 'commander';

import { PRODUCT_VERSION } from '../../platform/product.js';
import { SHELLS } from '../swarmctl/completion.js';
import type { CreateFlags } from './create.js';
import type { EngineAction, EngineFlags } from './engine.js';
import { normalizeFlags, repeated } from './flags.js';
import type { HubFlags } from './hub.js';
import type { JoinFlags } from './join.js';
import type { ListFlags } from './list.js';
import type { ManageFlags } from './manage-options.js';

/** Flags before the command. */
export interface GlobalFlags {
  readonly debug?: boolean;
  readonly logLevel?: string;
  readonly experimental?: boolean;
}

/** The implementation of each command. */
export interface SwarmCommands {
  readonly create: (args: readonly string[], flags: CreateFlags) => Promise<void>;
  readonly list: (args: readonly string[], flags: ListFlags) => Promise<void>;
  readonly manage: (args: readonly string[], flags: ManageFlags) => Promise<void>;
  readonly join: (args: readonly string[], flags: JoinFlags) => Promise<void>;
  readonly hub: (args: readonly string[], flags: HubFlags) => Promise<void>;
  /** `engine` is empty for `ls`. */
  readonly engine: (action: EngineAction, engine: string, flags: EngineFlags) => Promise<void>;
  readonly completion: (args: readonly string[]) => Promise<void>;
}

const DISCOVERY_HELP = `
Discovery, or $SWARM_DISCOVERY in its place:
  [nodes://]HOST:PORT,HOST:PORT   the engines themselves; 10.0.0.[1:3]:2375 is three of them
  file:///path/to/file            one engine per line
  token://HOST:PORT/v1/TOKEN      a token server, see 'swarm hub' and 'swarm create'
  consul://HOST:PORT/PREFIX
  etcd://HOST:PORT,HOST:PORT/PREFIX
  zk://HOST:PORT,HOST:PORT/PREFIX`;

const MANAGE_HELP = `

Cluster options:
  swarm.overcommit=0.05   fraction by which the resources of an engine may be overcommitted
  swarm.createretry=0     number of retries when creating a container fails
  swarm.cpushares=counts  what --cpu-shares means: counts (of processors) or docker (as at an engine)`;

/** All commands of swarm, with their short names. */
export function swarmProgram(commands: SwarmCommands): Command {
  const program = new Command('swarm')
    .description('Puts many Docker Engines behind one Docker API (classic, standalone Swarm).')
    .version(`swarm version ${PRODUCT_VERSION}`, '-v, --version', 'print the version')
    .option('--debug', 'enable debug logging; $DEBUG')
    .option('-l, --log-level <level>', 'debug, info, warn, error, fatal or panic (default: info)')
    .option('--experimental', 'say in docker info and docker version that experimental features are on')
    .enablePositionalOptions();
  const command = (
    name: string,
    alias: string,
    text: string,
    run: (args: readonly string[], flags: never) => Promise<void>,
  ) => {
    // Each command refuses excess arguments itself, with its own message.
    const made = program.command(name).description(text).allowExcessArguments();
    if (alias !== '') made.alias(alias);
    return made.action(() => run(made.args, made.opts<never>()));
  };
  command('create', 'c', 'Create a cluster at a token server, and print its token', commands.create)
    .option('--hub <host:port/path>', 'the token server, such as 127.0.0.1:2374/v1; $SWARM_HUB')
    .addOption(discoveryOption());
  command('list', 'l', 'List the engines of a cluster', commands.list)
    .argument('[discovery]')
    .option('--timeout <duration>', 'give up after this time', '10s')
    .addOption(discoveryOption())
    .addHelpText('after', DISCOVERY_HELP);
  addManageFlags(command('manage', 'm', 'Serve the Docker API of a cluster', commands.manage));
  command('join', 'j', 'Register an engine with a cluster, and keep it registered', commands.join)
    .argument('[discovery]')
    .option('--addr, --advertise <host:port>', 'address at which managers reach the engine; $SWARM_ADVERTISE')
    .option('--heartbeat <duration>', 'time between two registrations', '60s')
    .option('--ttl <duration>', 'how long a registration is valid', '180s')
    .option('--delay <duration>', 'maximum random delay before the first registration', '0s')
    .addOption(discoveryOption())
    .addHelpText('after', DISCOVERY_HELP);
  command('hub', '', 'Serve tokens for token:// discovery', commands.hub)
    .option('-H, --host <address>', 'where to listen; other machines reach it only with TLS', 'tcp://127.0.0.1:2374')
    .option('--state <file>', 'file that stores the clusters (default: $HOME/.swarm/hub.json)')
    .option('--tlscert <file>', 'certificate of the server, in PEM')
    .option('--tlskey <file>', 'its private key');
  program.addCommand(engineCommand(commands.engine));
  command('completion', '', 'Print a shell completion script', commands.completion).addArgument(
    new Argument('<shell>').choices(SHELLS),
  );
  return program;
}

/** The commands for a running manager's engines. Their flags may be before or after the action. */
function engineCommand(run: SwarmCommands['engine']): Command {
  const engine = new Command('engine')
    .description('List the engines of a running manager, or pause, drain and activate them')
    .configureHelp({ showGlobalOptions: true })
    .option('-H, --host <address>', 'the manager; $DOCKER_HOST (default: tcp://127.0.0.1:2375)')
    .option('--tls', 'use TLS')
    .option('--tlscacert <file>', 'trust only a manager with a certificate of this authority')
    .option('--tlscert <file>', 'client certificate, in PEM')
    .option('--tlskey <file>', 'its private key')
    .option('--tlsverify', 'use TLS, and verify the manager; $DOCKER_TLS_VERIFY, with the files of $DOCKER_CERT_PATH');
  engine
    .command('ls')
    .description('List the engines, and whether they are in service')
    .action(() => run('ls', '', engine.opts<EngineFlags>()));
  const actions = [
    ['pause', 'Stop scheduling new containers on an engine'],
    ['drain', 'Pause an engine, and reschedule its containers that have the policy on-node-failure'],
    ['activate', 'Put an engine back into service'],
  ] as const;
  for (const [name, text] of actions) {
    const made = engine.command(name).description(text).argument('<engine>', 'its name, address or id');
    if (name === 'activate') made.alias('resume');
    made.action((given: string) => run(name, given, engine.opts<EngineFlags>()));
  }
  return engine;
}

/** Converts the arguments for commander: flags may be written as for Go's programs. */
export function swarmArguments(given: readonly string[], program: Command): string[] {
  const { at, command } = commandIn(given, program);
  return [
    ...normalizeFlags(given.slice(0, at), program.options),
    ...given.slice(at, at + 1),
    ...normalizeFlags(given.slice(at + 1), command?.options ?? []),
  ];
}

/** The command in the arguments, and its position. */
export function commandIn(
  given: readonly string[],
  program: Command,
): { readonly at: number; readonly command: Command | undefined } {
  let at = 0;
  // Of the flags before the command, only the log level has a value.
  while (given[at]?.startsWith('-') === true) at += /^--?(l|log-level)$/.test(given[at] ?? '') ? 2 : 1;
  const name = given[at] ?? '';
  return { at, command: program.commands.find((each) => each.name() === name || each.aliases().includes(name)) };
}

function addManageFlags(command: Command): void {
  command
    .argument('[discovery]')
    .option('--strategy <name>', 'placement strategy: spread, binpack or random', 'spread')
    .addOption(
      many(
        '-f, --filter <name>',
        'scheduler filter: health, port, containerslots, dependency, affinity, constraint, whitelist; may be repeated (default: all)',
      ),
    )
    .addOption(
      many(
        '-H, --host <address>',
        'where to serve the API; may be repeated; $SWARM_HOST (default: tcp://127.0.0.1:2375)',
      ),
    )
    .option('--replication', 'run as one of several managers, with leader election')
    .option('--replication-ttl <duration>', 'how long an unresponsive leader keeps its role', '20s')
    .option('--addr, --advertise <host:port>', 'address at which other managers reach this one; $SWARM_ADVERTISE')
    .option('--tls', 'use TLS')
    .option('--tlscacert <file>', 'trust only certificates of this authority')
    .option('--tlscert <file>', 'certificate of the manager, in PEM')
    .option('--tlskey <file>', 'its private key')
    .option('--tlsverify', 'use TLS, and verify clients and engines')
    .option('--unauthenticated', 'serve tcp:// beyond loopback without --tlsverify: every client is root')
    .option('--engine-refresh-min-interval <duration>', 'minimum time between refreshes of an engine', '30s')
    .option('--engine-refresh-max-interval <duration>', 'maximum time between refreshes of an engine', '60s')
    .option('--engine-failure-retry <count>', 'consecutive failures before an engine is marked unhealthy', '3')
    .addOption(
      new Option('--engine-refresh-retry <count>', 'replaced by --engine-failure-retry').default('3').hideHelp(),
    )
    .option('--heartbeat <duration>', 'time between refreshes of the engine list', '60s')
    .option('--cors, --api-enable-cors', 'enable CORS headers in the API')
    .option('-c, --cluster-driver <name>', 'only swarm', 'swarm')
    .addOption(discoveryOption())
    .addOption(many('--cluster-opt <key=value>', 'option of the cluster, see below; may be repeated'))
    .option('--refresh-on-node-filter', 'read the containers of an engine again when they are listed by engine')
    .option('--container-name-refresh-filter <name>', 'read all containers again when they are listed by this name')
    .addHelpText('after', DISCOVERY_HELP + MANAGE_HELP);
}

function discoveryOption(): Option {
  return many(
    '--discovery-opt <key=value>',
    'kv.path, kv.cacertfile, kv.certfile and kv.keyfile for stores, token.cacertfile for token servers; may be repeated',
  );
}

function many(flags: string, text: string): Option {
  return new Option(flags, text).argParser(repeated);
}
