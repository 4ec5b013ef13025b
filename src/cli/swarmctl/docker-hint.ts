import type { CommanderError } from 'commander';

const ALL_OF_THEM = 'with all values that the service should have';

/** Flags of docker and their equivalents in swarmctl. */
const FLAGS: Readonly<Record<string, string>> = {
  '-p': '--ports 8080:80',
  '--publish': '--ports 8080:80',
  '--publish-add': `--ports, ${ALL_OF_THEM}`,
  '--publish-rm': `--ports, ${ALL_OF_THEM}`,
  '-e': '--env NAME=value',
  '--env-add': `--env, ${ALL_OF_THEM}`,
  '--env-rm': `--env, ${ALL_OF_THEM}`,
  '--constraint-add': `--constraint, ${ALL_OF_THEM}`,
  '--constraint-rm': `--constraint, ${ALL_OF_THEM}`,
  '--network-add': `--network, ${ALL_OF_THEM}`,
  '--network-rm': `--network, ${ALL_OF_THEM}`,
  '-l': '--label key=value',
  '--label-add': '--add-label',
  '--label-rm': '--rm-label',
  '--container-label-add': '--container-label',
  '--container-label-rm': '--rm-container-label',
  '--secret-add': '--add-secret',
  '--secret-rm': '--rm-secret',
  '--config-add': '--add-config',
  '--config-rm': '--rm-config',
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

/** Flags of docker for settings that only docker changes. */
const DOCKER_ONLY =
  /^--(cap|credential-spec|dns|endpoint-mode|group|health|host|isolation|limit-pids|no-healthcheck|stop-signal|sysctl|with-registry-auth)(-|$)/;

/** For commands whose docker version takes an operand: how to pass it to swarmctl. */
const OPERANDS: Readonly<Record<string, string>> = {
  'service create': 'the image goes with --image, its arguments with --args',
  'svc create': 'the image goes with --image, its arguments with --args',
  'secret create': 'the file goes with -f',
  'config create': 'the file goes with -f',
  'service run': 'for a one-off command, see swarmctl stack run',
  'svc run': 'for a one-off command, see swarmctl stack run',
  'network create': 'the name goes with --name',
};

/** Commands of docker and their equivalents in swarmctl. */
const COMMANDS: Readonly<Record<string, string>> = {
  swarm: 'see swarmctl cluster: join-token, unlock-key, ca, update',
  info: 'see swarmctl cluster inspect',
  ps: 'see swarmctl task ls',
  exec: 'see swarmctl task exec',
  attach: 'see swarmctl task attach',
  cp: 'see swarmctl task cp',
  logs: 'see swarmctl service logs and swarmctl stack logs',
  run: 'see swarmctl stack run',
  restart: 'see swarmctl service restart',
  compose: 'see swarmctl stack: deploy, ps, logs, run, rm',
  events: 'see swarmctl watch',
  'stack up': 'see swarmctl stack deploy',
  'stack down': 'see swarmctl stack rm',
  'stack restart': 'see swarmctl service restart',
  'stack exec': 'see swarmctl task exec',
};

/** Global flags that take the next argument. */
const WITH_VALUE: readonly string[] = ['-s', '--socket', '--context', '--format'];

/** The swarmctl equivalent of the docker flag, operand or command that this error refuses; undefined if there is none. */
export function dockerHint({ code, message }: CommanderError, args: readonly string[]): string | undefined {
  if (code === 'commander.unknownOption') return flagHint(/'([^'=]+)/.exec(message)?.[1] ?? '');
  const words = args.filter((argument, at) => !argument.startsWith('-') && !WITH_VALUE.includes(args[at - 1] ?? ''));
  if (code === 'commander.excessArguments') return OPERANDS[words.slice(0, 2).join(' ')];
  if (code !== 'commander.unknownCommand') return undefined;
  return COMMANDS[words.slice(0, 2).join(' ')] ?? COMMANDS[words[0] ?? ''];
}

function flagHint(given: string): string | undefined {
  // The value of a short flag may follow without a blank.
  const flag = given.startsWith('--') ? given : given.slice(0, 2);
  if (Object.hasOwn(FLAGS, flag)) return `instead of ${flag} write ${FLAGS[flag]}`;
  return DOCKER_ONLY.test(flag)
    ? `${flag} is for the docker command, at the Engine API of swarmd (--engine-api)`
    : undefined;
}
