import { existsSync, realpathSync } from 'node:fs';

import { Command, Option } from 'commander';

import { NEVER } from '../../base/index.js';
import { setUp, undo } from '../../features/machines/client/setup/change.js';
import { refused, thisHost, type Host } from '../../features/machines/client/setup/host.js';
import { lastChoice, programIn } from '../../features/machines/client/setup/installed.js';
import { otherCopy } from '../../features/machines/client/setup/other-copies.js';
import {
  dependentSteps,
  serviceFlags,
  shellText,
  stepsTo,
  STOP_ENGINE,
  wantedUnits,
  type Choice,
} from '../../features/machines/client/setup/plan.js';
import { checkEngine, survey, surveyFiles } from '../../features/machines/client/setup/survey.js';
import {
  API_SOCKET,
  ENGINE_SOCKET,
  type SocketAccess,
  type Units,
} from '../../features/machines/client/setup/units.js';

/** As in Docker's packages. */
const USUAL_ACCESS: SocketAccess = { user: 'root', group: 'docker', mode: '0660' };

const UPGRADED = 'swarmd runs in this version, with the flags that it had';
const UNDONE = 'systemd no longer runs swarmd';

const NEXT = {
  docker:
    'swarmd runs. If this machine is in no swarm yet, begin one with "docker swarm init", or join one with the line that its manager prints',
  process: 'swarmd runs, in a swarm of its own: try "swarmctl node ls"',
} as const;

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
    .addOption(new Option('--executor <kind>', 'what runs tasks').choices(['docker', 'process']).default('docker'))
    .option('--dry-run', 'print what would be done, as a shell script')
    .option('--undo', 'undo the setup; the state of the node is kept')
    .addOption(
      new Option(
        '--upgrade',
        'write the units of this version with the flags of the last setup, and restart swarmd',
      ).conflicts(['undo', 'executor']),
    )
    .action(async (flags: readonly string[], given: SetupFlags) => {
      const host = thisHost();
      const choice = given.undo === true ? undefined : chosen(flags, given, host);
      if (choice !== undefined) checks.flags(serviceFlags(choice));
      if (given.dryRun === true) return show(await unitsFor(choice, program, host), program, host);
      checkMachine();
      if (choice !== undefined) await checks.state(serviceFlags(choice));
      // Docker's units may have been edited since systemd read them.
      await host.run(['systemctl', 'daemon-reload'], NEVER);
      const to = await unitsFor(choice, program, host);
      const change = { from: await survey(choice?.executor === 'docker', host), to, program };
      const signal = interruption();
      await (choice === undefined ? undo(change, host) : setUp(change, host, signal));
      if (choice === undefined) return host.say(UNDONE);
      const earlier = programIn(change.from.units.service ?? '');
      const advice = otherCopy({ program, earlier, path: process.env['PATH'] ?? '' }, realPath);
      if (advice !== undefined) host.say(advice);
      host.say(given.upgrade === true ? UPGRADED : NEXT[choice.executor]);
    });
}

function chosen(flags: readonly string[], { executor, upgrade }: SetupFlags, host: Host): Choice {
  if (upgrade !== true) return { executor, flags };
  if (flags.length > 0) throw refused('--upgrade keeps the flags of the last setup: leave it out to give new ones');
  return lastChoice(host);
}

async function unitsFor(choice: Choice | undefined, program: string, host: Host): Promise<Units> {
  if (choice === undefined) return {};
  const isDocker = choice.executor === 'docker';
  if (isDocker && /(^| )--engine-api[= ](?!fd:)/.test(choice.flags.join(' '))) {
    throw refused(`with another --engine-api, nobody would answer at ${API_SOCKET}: leave that flag out`);
  }
  const access = isDocker && hasSystemd() ? await checkEngine(host) : USUAL_ACCESS;
  return wantedUnits({ ...choice, program: lastingPath(program), access });
}

async function show(units: Units, program: string, host: Host): Promise<void> {
  const files = surveyFiles(host);
  const asked = hasSystemd() ? await survey(units.socket !== undefined, host) : files;
  // Others than root may have no right to ask the engine.
  const present = process.getuid?.() === 0 ? asked : { ...asked, isMoved: files.isMoved };
  const steps = stepsTo(units, present, program);
  const after = steps.includes(STOP_ENGINE) ? dependentSteps('start', present) : [];
  for (const step of [...steps, ...after]) host.say(shellText(step));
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

function realPath(path: string): string | undefined {
  return existsSync(path) ? realpathSync(path) : undefined;
}

function hasSystemd(): boolean {
  return existsSync('/run/systemd/system');
}

function checkMachine(): void {
  if (!hasSystemd()) {
    throw refused(
      'systemd does not run this machine: start the engine with "dockerd -H unix:///run/engine.sock", and "swarmd ' +
        '--executor docker --engine-addr unix:///run/engine.sock --engine-api unix:///run/docker.sock"',
    );
  }
  if (process.getuid?.() !== 0) throw refused('this needs root: put sudo in front, or look first with --dry-run');
}

/** Refuses a program in npx's cache, because npx may delete it at any time. */
function lastingPath(program: string): string {
  if (!program.includes('/_npx/')) return program;
  throw refused('npx installs for a moment only: run "npm install --global" with the same package first');
}
