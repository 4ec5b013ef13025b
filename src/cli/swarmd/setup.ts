import { existsSync, realpathSync } from 'node:fs';

import { Command, Option } from 'commander';

import { errorText } from '../../base/index.js';
import { setUp, undo } from '../../features/machines/client/setup/change.js';
import { refused, type Host, type SetupEvent } from '../../features/machines/client/setup/host.js';
import { lastOptions, programIn } from '../../features/machines/client/setup/installed.js';
import { otherCopy } from '../../features/machines/client/setup/other-copies.js';
import { serviceFlags, shellText, stepText, type SetupOptions } from '../../features/machines/client/setup/plan.js';
import { checkMachine, dryRun, prepareChange } from '../../features/machines/client/setup/prepare.js';
import { API_SOCKET, ENGINE_SOCKET } from '../../features/machines/client/setup/units.js';
import { NO_NETWORKS } from '../../features/machines/client/survey.js';
import { thisHost } from '../../platform/machines/this-host.js';
import { overlayObstacle } from '../../platform/network/obstacle.js';
import { cacheSwarmctlCode } from '../../platform/client/swarmctl-cache.js';
import { eventText, type EventTexts } from '../swarmctl/render/events.js';

const UPGRADED = 'swarmd runs in this version, with the flags that it had';
const UNDONE = 'systemd no longer runs swarmd';

const NEXT = {
  docker:
    'swarmd runs. If this machine is in no swarm yet, create one with "docker swarm init", or join one with the line that its manager prints',
  process: 'swarmd runs, in a swarm of its own: try "swarmctl node ls"',
} as const;

export const SETUP_TEXTS: EventTexts<SetupEvent> = {
  step: ({ step }) => stepText(step),
  'step failed': ({ error }) => errorText(error),
  'taking back': ({ error }) => `rolling back the setup: ${errorText(error)}`,
  'containers unchecked': ({ error }) =>
    `warning: the containers were not checked (${errorText(error)}): look at "docker ps --all"`,
  container: ({ verb, name }) => `docker ${verb} ${name}`,
  'container failed': ({ name, error }) =>
    `warning: container ${name} ran before, and does not start again: ${errorText(error)}`,
  'container cut off': ({ name, isTask }) =>
    `warning: container ${name} holds a Docker socket that no longer answers: run "docker ${isTask ? 'rm --force' : 'restart'} ${name}"`,
  'late stop': ({ unit }) =>
    `warning: ${unit} calls docker to stop, which would hang at a shutdown: give it After=swarmd.service`,
  // As a comment, because the output of --dry-run is a script.
  'setting ignored': ({ warning }) => `# warning: ${warning}`,
  'no networks': ({ reason }) => NO_NETWORKS + reason,
};

interface SetupFlags {
  readonly executor: 'docker' | 'process';
  readonly undo?: boolean;
  readonly upgrade?: boolean;
  readonly dryRun?: boolean;
}

/** Each throws an error that names the flag and the remedy. */
export interface CommandLineChecks {
  flags(args: readonly string[]): void;
  state(args: readonly string[]): Promise<void>;
}

/**
 * `swarmd setup`: makes systemd run a node on this machine.
 * @param program absolute path of swarmd.
 * @param checks refuse command lines that swarmd would refuse: by themselves, and with the state of this machine.
 */
export function setupCommand(program: string, checks: CommandLineChecks): Command {
  return new Command('setup')
    .description(
      `Have systemd run swarmd on this machine. The Docker Engine moves from ${API_SOCKET} to ${ENGINE_SOCKET} and ` +
        `restarts once; the swarm's API takes its place, where Docker's programs look for it.`,
    )
    .argument('[flags...]', 'more flags for swarmd, after --, such as: -- --label zone=eu')
    .addOption(
      new Option('--executor <kind>', 'executor that runs tasks').choices(['docker', 'process']).default('docker'),
    )
    .option('--dry-run', 'print what would be done, as a shell script')
    .option('--undo', 'undo the setup; the state of the node is kept')
    .addOption(
      new Option(
        '--upgrade',
        'write the units of this version with the flags of the last setup, and restart swarmd',
      ).conflicts(['undo', 'executor']),
    )
    .action(async (flags: readonly string[], given: SetupFlags) => {
      const host = thisHost((event) => say(eventText(SETUP_TEXTS, event)));
      const options = given.undo === true ? undefined : chosen(flags, given, host);
      if (options !== undefined) checks.flags(serviceFlags(options));
      const wantsNetworks = options?.executor === 'docker' && !options.flags.includes('--no-overlay-networks');
      const reason = wantsNetworks && host.isRoot ? overlayObstacle() : undefined;
      if (reason !== undefined) host.report({ kind: 'no networks', reason });
      if (given.dryRun === true) return (await dryRun(options, program, host)).map(shellText).forEach(say);
      checkMachine(host);
      if (options !== undefined) await checks.state(serviceFlags(options));
      const change = await prepareChange(options, program, host);
      const signal = interruption();
      await (options === undefined ? undo(change, host) : setUp(change, host, signal));
      if (options === undefined) return say(UNDONE);
      cacheSwarmctlCode();
      const earlier = programIn(change.from.units.service ?? '');
      const advice = otherCopy({ program, earlier, path: process.env['PATH'] ?? '' }, realPath);
      if (advice !== undefined) say(advice);
      say(given.upgrade === true ? UPGRADED : NEXT[options.executor]);
    });
}

function chosen(flags: readonly string[], { executor, upgrade }: SetupFlags, host: Host): SetupOptions {
  if (upgrade !== true) return { executor, flags };
  if (flags.length > 0) throw refused('--upgrade keeps the flags of the last setup: leave it out to give new ones');
  return lastOptions(host);
}

/** From here on, neither a signal nor a lost terminal ends this process while Docker is stopped. */
function interruption(): AbortSignal {
  const controller = new AbortController();
  for (const name of ['SIGINT', 'SIGTERM', 'SIGHUP', 'SIGQUIT']) {
    process.on(name, () => controller.abort(new Error(`interrupted by ${name}`)));
  }
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => undefined);
  return controller.signal;
}

function say(line: string): void {
  process.stdout.write(`${line}\n`);
}

function realPath(path: string): string | undefined {
  return existsSync(path) ? realpathSync(path) : undefined;
}
