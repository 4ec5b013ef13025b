import type { CommandEntry } from '../../src/cli/command-tree.js';
import { swarmctlProgram } from '../../src/cli/swarmctl/commands.js';
import type { World } from '../../src/cli/swarmctl/program.js';
import { FakeTerminal, UNWRAPPED } from '../../src/cli/swarmctl/terminal.test-helper.js';
import { SIM_BACKUP_CRYPTO } from '../../src/sim/backup-crypto.js';
import { SimDisk } from '../../src/sim/index.js';
import { stackFile } from './deploy.js';
import { effectOf, type Target, type Use } from './target.js';

const READS = /\b(ls|ps|inspect|history|logs|top|plan|why|status|doctor|conflicts|follow|snapshots|watch|audit)$/;

/** Flags that are given to each command that has them. */
const FLAGS = ['--detach', '--yes'];

/** The words after a command, where its operands are not all that it needs. */
const WORDS: Readonly<Record<string, (target: Target) => string>> = {
  'stack deploy': ({ stack }) => `${stack} -c stack.json --plan`,
  'stack run': ({ stack }) => `${stack} web true`,
  'stack env set': ({ stack }) => `${stack} A=1`,
  'stack env remove': () => 'shop A',
  'stack env import': ({ stack }) => `${stack} variables.env`,
  'service create': () => '--name created --image web:1',
  'service update': (target) => `${target.idOf('service')} --image web:2`,
  'service plan': (target) => `${target.idOf('service')} --image web:3`,
  'service scale': ({ service }) =>
    `${service?.id}=${(service?.spec?.mode.case === 'replicated' ? service.spec.mode.value.replicas : 0n) + 1n}`,
  'service rebalance': () => '--all',
  'secret create': () => 'created -f variables.env',
  'secret update': (target) => `${target.idOf('secret')} -f variables.env`,
  'config create': () => 'created -f variables.env',
  'config update': (target) => `${target.idOf('config')} -f variables.env`,
  'node update': ({ nodeId }) => `${nodeId} --label a=b`,
  'node remove': ({ nodeId }) => `${nodeId} --force`,
  'cluster join-token': () => 'worker',
  'cluster update': () => '--certexpiry 2000h',
  'network create': () => '--name created',
  'volume create': () => 'created --driver csi',
  'volume update': (target) => `${target.idOf('volume')} --availability active`,
  'resource create': () => 'created --kind shop-extension',
  'resource update': (target) => `${target.idOf('resource')} --label a=b`,
  'alert add': () => 'created --url-file hook.txt',
  'alert mute': () => '1h',
  'data move': () => 'stack0_db --to main1',
  'data assign': () => 'stack0_web --node main1',
  'registry login': () => 'registry.example --username ann --password-stdin',
  'registry logout': () => 'registry.example',
  'user add': () => 'created --role view --out user',
  'user renew': () => 'created --out renewed',
  'cluster backup': () => 'swarm.backup --passphrase variables.env',
  completion: () => 'bash',
};

/** Every command of swarmctl. */
export function commandUses(target: Target): readonly Use[] {
  const leaves = (entry: CommandEntry, path: readonly string[]): readonly Use[] =>
    entry.commands.length === 0
      ? [useOf(entry, path.join(' '))]
      : entry.commands.flatMap((below) => leaves(below, [...path, below.names[0] ?? '']));
  return leaves(swarmctlProgram(worldOf(target, new FakeTerminal(), target.swarm.signal)).tree, []);
}

function useOf({ operands, options }: CommandEntry, path: string): Use {
  const flags = FLAGS.filter(
    (flag) => !/^(stack deploy|node drain|cluster ca)$/.test(path) && options.some(({ long }) => long === flag),
  );
  const operandsFor = (target: Target): readonly string[] =>
    operands
      .filter((operand) => operand.startsWith('<'))
      .map((operand) => operand.replaceAll(/[<>.]/g, ''))
      .map((word) =>
        word.startsWith('stack')
          ? target.stack
          : (target.idOf(word.startsWith('id') ? 'extension' : word) ?? 'created'),
      );
  return {
    name: `swarmctl ${path}`,
    effect: effectOf(path, READS.test(path)),
    run: (target, signal) =>
      swarmctl(target, [path, ...flags, WORDS[path]?.(target) ?? operandsFor(target)].flat().join(' '), signal),
  };
}

/** Resolves with the error of the command, if it has one. */
export async function swarmctl(target: Target, line: string, signal: AbortSignal): Promise<string | undefined> {
  await target.swarm.asClient();
  const terminal = new FakeTerminal();
  terminal.input = 'password';
  terminal.files
    .set('stack.json', stackFile(target))
    .set('variables.env', 'A=1')
    .set('hook.txt', 'https://alerts.example/hook');
  const code = await swarmctlProgram(worldOf(target, terminal, signal)).run(line.split(' '));
  // The doctor and waiting commands also tell a sick swarm by their exit code.
  return code === 0 || signal.aborted ? undefined : /^swarmctl: (?!warning).*/m.exec(terminal.err)?.[0];
}

function worldOf({ swarm }: Target, terminal: FakeTerminal, signal: AbortSignal): World {
  const lacking = (): never => {
    throw new Error('the sweep has no machine');
  };
  const { random } = swarm.cluster;
  return {
    version: '0',
    environment: UNWRAPPED,
    terminal,
    clock: swarm.clientsClock,
    signal,
    files: {
      disk: new SimDisk(),
      random,
      crypto: SIM_BACKUP_CRYPTO,
      cost: { log2N: 1, r: 1, p: 1 },
      absolute: (path) => `/${path}`,
    },
    web: { openDashboard: lacking },
    openDocker: lacking,
    openEngine: lacking,
    docker: lacking,
    dial: () => swarm.channel(),
    dialContext: lacking,
    describeClient: async () => ({ account: 'ann@laptop', commit: '' }),
    socketProblem: async () => undefined,
  };
}
