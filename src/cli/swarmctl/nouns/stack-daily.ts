import { Option } from 'commander';

import { nameOf, shownNodeName, stackOf, type Service } from '../../../api/index.js';
import { Code, errorText, oneLine, SwarmError } from '../../../base/index.js';
import type { ProjectFlags } from '../../../features/compose/client/compose-cli.js';
import { swarmName } from '../../../features/compose/model/swarm-names.js';
import { runCommand, type CommandEvent } from '../../../features/jobs/client/run-command.js';
import type { LogTarget } from '../../../features/logs/client/query.js';
import { readPreview } from '../../../features/previews/client/previews.js';
import { forEach } from '../each.js';
import { loseOption, type ConsentFlags } from '../losses.js';
import { repeatedOption, type Noun, type World } from '../program.js';
import { eventText, type EventTexts } from '../render/events.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { composeDeps } from '../stack/compose-deps.js';
import { removePreview } from '../stack/previews.js';
import { removeToCompose } from '../stack/remove-to-compose.js';
import { removeWithVolumes } from '../stack/remove-volumes.js';
import { removeKeepingData } from '../stack/remove.js';
import { UsageError } from '../usage-error.js';
import { addLogsCommand } from './logs.js';
import { listTasks } from './stack-ps.js';
import { checkedSettings, exitWith, wordsOf, type ExecFlags } from './task-access.js';
import type { ListFlags } from './task.js';

export const COMMAND_TEXTS: EventTexts<CommandEvent> = {
  'job left': ({ name, error }) => `remove the job with swarmctl service rm ${name}: ${errorText(error)}`,
  'update pending': ({ service }) =>
    `swarmctl: ${nameOf(service)} is not updated yet; the command runs its NEW version`,
  waiting: ({ reason }) => `swarmctl: the command waits: ${reason}`,
  'no input': ({ node }) =>
    `swarmctl: node ${oneLine(shownNodeName(node))} runs processes or stock Docker: the command gets no input`,
  'stream lost': ({ error }) => `swarmctl: ${oneLine(errorText(error))}; waiting until the command has ended`,
  'last errors': ({ text }) => `swarmctl: its error output ended with:\n${text.trimEnd()}`,
  failed: ({ reason }) => `swarmctl: ${reason}`,
};

interface RunFlags extends Omit<ExecFlags, 'detach'>, ProjectFlags {
  readonly entrypoint?: string;
}

/** Adds `stack ps`, `logs`, `run` and `rm`. */
export function addDailyCommands(noun: Noun, world: World): void {
  noun.command<ListFlags>(
    {
      usage: 'ps <stack>',
      aliases: ['tasks'],
      description: 'List the tasks of a stack, with those of its jobs and one-off commands',
      options: [
        new Option('-a, --all', 'show all tasks (default: not those that were stopped or replaced)'),
        new Option('-q, --quiet', 'show ids only'),
      ],
    },
    async (session, [stack = ''], flags) => listTasks(session, stack, (await readServices(session, stack)).all, flags),
  );
  addLogsCommand(noun, {
    usage: 'logs <stack> [services...]',
    description: 'Show or search the logs of a stack, or of some of its services, also of removed containers',
    targetOf: (session, [stack = '', ...names]) => logTarget(session, stack, names),
    joinsStreams: true,
  });
  addRunCommand(noun, world);
  noun.command<WaitFlags & ConsentFlags & { readonly volumes?: boolean; readonly toCompose?: boolean }>(
    {
      usage: 'remove <stacks...>',
      aliases: ['rm'],
      description:
        'Remove the services, networks, secrets and configs of stacks, and by default keep their volumes, except those of previews',
      options: [
        new Option(
          '--volumes',
          "also delete the stacks' own volumes and stored logs on all nodes; lists them, and prompts for confirmation",
        ),
        new Option(
          '--to-compose',
          'also bring the current data to where docker compose up finds them; shows the steps, and prompts for confirmation',
        ).conflicts('volumes'),
        new Option('-y, --yes', 'with --volumes or --to-compose: do not prompt for confirmation'),
        loseOption(),
        new Option('--timeout <duration>', 'give up after this time (default: no limit)'),
      ],
    },
    (session, stacks, flags) => {
      stacks.forEach(checkName);
      return forEach(session, stacks, async (stack) => {
        if ((await readPreview(session, stack)) !== undefined) {
          if (flags.toCompose === true)
            throw new UsageError(`--to-compose: ${stack} is a preview, whose data go with it`);
          return removePreview(session, stack);
        }
        if (flags.volumes === true) return removeWithVolumes(session, stack, flags.yes === true);
        if (flags.toCompose === true) return removeToCompose(session, stack, flags);
        await removeKeepingData(session, stack);
      });
    },
  );
}

function addRunCommand(noun: Noun, world: World): void {
  noun.command<RunFlags>(
    {
      usage: 'run <stack> <service> [command...]',
      description: "Run a command once with a service's image, networks, secrets and volumes, and exit with its code",
      endsWithCommand: true,
      options: [
        new Option('-t, --tty', 'allocate a terminal (default: if input and output are one)'),
        new Option('-T, --no-tty', 'do not allocate a pseudo-TTY'),
        new Option('-i, --interactive').hideHelp(),
        new Option('--rm').hideHelp(),
        new Option('-u, --user <user>', "name or id, with an optional :group (default: the service's)"),
        repeatedOption(
          '-e, --env <NAME=value>',
          'set an environment variable; NAME alone takes the value from your shell',
        ),
        new Option('-w, --workdir <path>', "working directory (default: the service's)"),
        new Option('--entrypoint <program>', "override the entrypoint (default: the service's)"),
        repeatedOption('-f, --file <path>', 'Compose file for a service that is not deployed; may be repeated'),
        repeatedOption('--env-file <path>', 'with --file: environment file instead of .env; may be repeated'),
      ],
    },
    async (session, [stack = '', name = '', ...words], flags) => {
      const { user, workdir: dir, entrypoint } = flags;
      const example = 'the stack, as in swarmctl stack run -u root shop web sh';
      wordsOf([name], example);
      const args = wordsOf(words, example);
      const env = checkedSettings(session, flags);
      const tty = flags.tty ?? (session.terminal.isInputTyped && session.terminal.size !== undefined);
      const { services } = await readServices(session, stack);
      const report = (event: CommandEvent): Promise<void> => session.report.note(eventText(COMMAND_TEXTS, event));
      const names = services.map(nameOf).sort();
      const isDeployed = names.includes(`${stack}_${swarmName(name)}`) || names.includes(name);
      const wanted = { ...flags, stack, name, deployed: services };
      await using inactive = isDeployed
        ? undefined
        : await (await import('../../../features/compose/client/run-inactive.js')).openInactive(
            composeDeps(session, world),
            wanted,
          );
      const overrides = { args, env, user, dir, entrypoint, tty, owner: inactive && names[0] };
      const deps = { stdio: session.terminal, random: world.files.random, report };
      exitWith(await runCommand(session, inactive?.service ?? serviceIn(services, stack, name), overrides, deps));
    },
  );
}

/** A stack or a service that was removed is known for as long as it has stored logs. */
async function logTarget(session: Session, stack: string, names: readonly string[]): Promise<LogTarget> {
  checkName(stack);
  const { services: all } = await session.control.listServices({}, session.call);
  const services = all.filter(({ spec }) => stackOf(spec) === stack);
  const present = services.map(nameOf);
  const meanings = (given: string): string[] => {
    const both = [`${stack}_${swarmName(given)}`, given];
    const found = both.find((name) => present.includes(name));
    return found === undefined ? both.filter((name) => name.startsWith(`${stack}_`)) : [found];
  };
  const check = (found: readonly string[]): void => {
    if (services.length + found.length === 0) throw stackNotFound(session.command, stack);
    for (const given of names)
      if (!meanings(given).some((name) => found.includes(name))) serviceIn(services, stack, given);
  };
  const scope = names.length === 0 ? { stack, services: present } : { stack: '', services: names.flatMap(meanings) };
  const serviceIds = services.filter((one) => scope.services.includes(nameOf(one))).map(({ id }) => id);
  return { selector: { serviceIds }, stored: { ...scope, check } };
}

/** The services of the stack, and those of the whole swarm. */
export async function readServices(
  { control, call, command }: Session,
  stack: string,
): Promise<{ readonly services: readonly Service[]; readonly all: readonly Service[] }> {
  checkName(stack);
  const { services: all } = await control.listServices({}, call);
  const services = all.filter(({ spec }) => stackOf(spec) === stack);
  if (services.length === 0) throw stackNotFound(command, stack);
  return { services, all };
}

function stackNotFound(command: string, stack: string): SwarmError {
  return new SwarmError(Code.NOT_FOUND, `stack ${stack} not found: see ${command} stack ls`);
}

/** Finds a service by its name in the stack's file, or by its whole name. */
export function serviceIn(services: readonly Service[], stack: string, given: string): Service {
  const names = services.map(nameOf);
  const found = services[names.indexOf(`${stack}_${swarmName(given)}`)] ?? services[names.indexOf(given)];
  if (found !== undefined) return found;
  const known = names.map((name) => (name.startsWith(`${stack}_`) ? name.slice(stack.length + 1) : name)).sort();
  throw new SwarmError(Code.NOT_FOUND, `stack ${stack} has no service ${given}: it has ${known.join(', ') || 'none'}`);
}

/** In a filter, an empty name matches every stack. */
function checkName(stack: string): void {
  if (stack.trim() === '') throw new UsageError('the name of a stack must not be empty');
}
