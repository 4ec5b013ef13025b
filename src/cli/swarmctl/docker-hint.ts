import type { Command, CommanderError } from 'commander';

import { pathOf } from '../command-tree.js';
import { GLOBAL_WITH_VALUE } from './arguments.js';
import { COMPOSE_COMMANDS } from './help/compose-commands.js';
import { examplesOf } from './help/examples.js';

/** Flags of docker and their equivalents in swarmctl. */
const FLAGS: Readonly<Record<string, string>> = {
  '-p': '--ports 8080:80',
  '--publish': '--ports 8080:80',
  '-e': '--env NAME=value',
  '-l': '--label key=value',
  '-w': '--dir',
  '--workdir': '--dir',
  '-u': '--user',
  '-t': '--tty',
  '--entrypoint': '--command',
  '--mount': '--bind, --volume, --tmpfs or --cluster-volume',
  '--mount-add': '--bind, --volume, --tmpfs or --cluster-volume',
  '--limit-memory': '--memory-limit',
  '--limit-cpu': '--cpu-limit',
  '--reserve-memory': '--memory-reservation',
  '--reserve-cpu': '--cpu-reservation',
  '--generic-resource': '--generic-resources',
  '--update-failure-action': '--update-on-failure',
  '--rollback-failure-action': '--rollback-on-failure',
  '--rollback': 'service rollback',
  '--availability': 'node drain, node pause or node activate',
  '--role': 'node promote or node demote',
};

/** In an update, the equivalents above would replace a whole list. */
const UPDATE_FLAGS: Readonly<Record<string, string>> = {
  '-p': '--publish-add 8080:80',
  '--publish': '--publish-add 8080:80',
  '-e': '--env-add NAME=value',
  '-l': '--label-add key=value',
  '--plan': 'service plan',
  '--dry-run': 'service plan',
};

/** Flags of Compose, by our command. */
const COMPOSE_FLAGS: Readonly<Record<string, string>> = {
  'stack deploy --build': 'leave it out: a deployment always builds',
  'stack deploy --wait': 'leave it out: a deployment waits unless you add --detach',
  'stack deploy --remove-orphans': 'write --prune',
  'stack deploy --force-recreate': 'see swarmctl stack restart',
  'stack deploy -p': 'give the name without a flag',
  'stack deploy --project-name': 'give the name without a flag',
  'stack run --rm': 'leave it out: the container is always removed',
  'stack remove -v': 'write --volumes',
};

/** Flags of docker for settings that only docker changes. */
const DOCKER_ONLY =
  /^--(cap|credential-spec|dns|endpoint-mode|group|health|host|isolation|limit-pids|no-healthcheck|stop-signal|sysctl|with-registry-auth)(-|$)/;

/** For commands whose docker version takes an operand: how to pass it to swarmctl. */
const OPERANDS: Readonly<Record<string, string>> = {
  'service create': 'the image goes with --image, its arguments with --args',
  'secret create': 'the file goes with -f',
  'config create': 'the file goes with -f',
  'service run': 'for a one-off command, see swarmctl stack run',
  'network create': 'the name goes with --name',
};

/** First guesses that are no commands of Compose, or that mean something else after a noun. */
const GUESSES: ReadonlyMap<string, string> = new Map(
  Object.entries({
    swarm: 'see swarmctl cluster: join-token, unlock-key, ca, update',
    info: 'see swarmctl cluster inspect',
    compose: 'see swarmctl help compose',
    labels: 'see swarmctl help labels',
    cron: 'see swarmctl help labels',
    domain: 'see swarmctl help labels',
    init: 'see swarmctl node add HOST --init',
    join: 'see swarmctl node add HOST',
    status: 'see swarmctl stack ps STACK, and swarmctl cluster doctor',
    backup: 'see swarmctl data backup for volumes, and swarmctl cluster backup for the swarm',
    restore: 'see swarmctl data restore for volumes, and swarmctl node add HOST --restore FILE for the swarm',
    'stack update': 'see swarmctl stack deploy STACK',
    'stack services': 'see swarmctl stack ps STACK',
    'node ps': 'see swarmctl node inspect NODE',
  }),
);

/** After these, and without a noun, a verb of Compose has Compose's meaning. */
const PROJECT_NOUNS: readonly string[] = ['stack', 'service', 'task'];

/** A verb that more nouns have says nothing about what the user wants. */
const NOUNS_MAX = 2;

/** The swarmctl equivalent of the docker flag, operand or command that this error refuses; undefined if there is none. */
export function dockerHint(
  { code, message }: CommanderError,
  args: readonly string[],
  root: Command,
): string | undefined {
  const { command, next = '' } = findCommand(root, args);
  const path = pathOf(command);
  if (code === 'commander.unknownOption') return flagHint(path, /'([^'=]+)/.exec(message)?.[1] ?? '');
  if (code === 'commander.unknownCommand') return commandHint(root, path, next);
  const [example] = examplesOf(path).map(({ line }) => `for example: ${line}`);
  if (code === 'commander.excessArguments') return OPERANDS[path.join(' ')] ?? example;
  return code === 'commander.missingArgument' ? example : undefined;
}

/** The command with which the arguments begin, and the word after it. */
export function findCommand(
  root: Command,
  args: readonly string[],
): { readonly command: Command; readonly next?: string } {
  let command = root;
  const words = args.filter((word, at) => !word.startsWith('-') && !GLOBAL_WITH_VALUE.includes(args[at - 1] ?? ''));
  for (const next of words) {
    const below = command.commands.find((one) => [one.name(), ...one.aliases()].includes(next));
    if (below === undefined) return { command, next };
    command = below;
  }
  return { command };
}

/** Where to find a verb that the command at `path` lacks. */
export function commandHint(root: Command, path: readonly string[], verb: string): string | undefined {
  const isAboutProject = path.every((noun) => PROJECT_NOUNS.includes(noun));
  const known =
    GUESSES.get([...path, verb].join(' ')) ?? (isAboutProject || path[0] === 'cluster' ? GUESSES.get(verb) : undefined);
  if (known !== undefined) return known;
  const row = COMPOSE_COMMANDS.find(([theirs]) => theirs.split(' ')[0] === verb);
  if (row !== undefined) return isAboutProject ? `see swarmctl ${row[1]}` : undefined;
  const nouns = root.commands.filter(({ commands }) => commands.some((one) => one.name() === verb));
  if (nouns.length === 0 || nouns.length > NOUNS_MAX) return undefined;
  return `see ${nouns.map((noun) => `swarmctl ${noun.name()} ${verb}`).join(', or ')}`;
}

function flagHint(path: readonly string[], given: string): string | undefined {
  // The value of a short flag may follow without a blank.
  const flag = given.startsWith('--') ? given : given.slice(0, 2);
  if (path[0] === 'stack') return COMPOSE_FLAGS[[...path, flag].join(' ')];
  const equivalent = (path.join(' ') === 'service update' ? UPDATE_FLAGS[flag] : undefined) ?? FLAGS[flag];
  if (equivalent !== undefined) return `instead of ${flag} write ${equivalent}`;
  return DOCKER_ONLY.test(flag)
    ? `${flag} is for the docker command, at the Engine API of swarmd (--engine-api)`
    : undefined;
}
