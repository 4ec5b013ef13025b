import { Option } from 'commander';

import { readDurationMs } from '../../../base/index.js';
import { loseOption } from '../losses.js';
import { repeatedOption, type Noun, type World } from '../program.js';
import { showValuesOption, WAIT_OPTIONS } from '../service/options.js';
import type { Session } from '../session.js';
import type { DeployFlags } from '../stack/deploy.js';
import { UsageError } from '../usage-error.js';

interface Flags extends DeployFlags {
  readonly preview?: string;
  readonly composeFile?: readonly string[];
}

export function addDeployCommand(noun: Noun, world: World): void {
  noun.command<Flags>(
    {
      usage: 'deploy <stack> [services...]',
      description:
        'Build and deploy the Compose project in this folder, or some of its services, and wait until it runs',
      options: [
        repeatedOption('-f, --file <path>', 'Compose file, or - for standard input; may be repeated'),
        repeatedOption('--profile <name>', 'also deploy the services of this profile; may be repeated'),
        repeatedOption('--env-file <path>', 'environment file instead of .env; may be repeated'),
        new Option(
          '--adopt [project]',
          'adopt the running Compose project with its data; start it again if the stack fails',
        ).conflicts(['print', 'composeFile']),
        new Option(
          '--large-files <choice>',
          "in a takeover: whether to set aside a container's log, or its files outside volumes, if over 1 GiB",
        ).choices(['keep', 'discard']),
        new Option('--backup', "first back up the stack's volumes, and stop if that fails").conflicts('adopt'),
        new Option(
          '--preview <duration>',
          'deploy an isolated copy that is deleted with its data after this time, such as 3d',
        ).conflicts(['adopt', 'backup', 'composeFile']),
        new Option('--pull', 'build with the newest base images'),
        new Option('--no-cache', 'build without the cache, and deploy the result even if the sources are unchanged'),
        new Option('--push', 'push each build whose image names a registry, instead of copying it to the nodes'),
        new Option('--prune', 'remove services that are no longer in the project'),
        new Option(
          '--new-defaults',
          'apply the current defaults to services that lack them, which replaces their tasks',
        ),
        new Option('--with-registry-auth', "send this machine's registry logins to the swarm"),
        new Option('-y, --yes', 'do not prompt for confirmation; required without a terminal'),
        loseOption(),
        new Option('--replace-running', 'replace a deployment of the stack that still runs, instead of waiting for it'),
        ...WAIT_OPTIONS(),
        new Option('--plan', 'only show what would change, and where tasks would go; builds nothing'),
        showValuesOption(),
        new Option('--print', 'only show the stack file that the project becomes').conflicts('plan'),
        repeatedOption(
          '-c, --compose-file <path>',
          'with --plan: a file as docker stack reads it, or - for standard input; may be repeated',
        ).conflicts(['file', 'profile', 'envFile', 'print']),
      ],
    },
    async (session, [stack = '', ...services], flags) => {
      if (services.length > 0 && (flags.prune || flags.adopt || flags.composeFile)) {
        throw new UsageError(
          'stack deploy: --prune, --adopt and --compose-file are for a whole stack: name no services',
        );
      }
      if (flags.composeFile !== undefined) return planStackFiles(session, stack, flags, world);
      const previewMs = flags.preview === undefined ? undefined : (readDurationMs(flags.preview) ?? NaN);
      const { deployProject } = await import('../stack/deploy.js');
      return deployProject(session, stack, { ...flags, services, previewMs }, world);
    },
  );
}

async function planStackFiles(session: Session, stack: string, flags: Flags, world: World): Promise<void> {
  const { composeFile: files = [], prune = false, showValues = false } = flags;
  if (flags.plan !== true) {
    throw new UsageError(
      'stack deploy: add --plan to see what would change; docker stack deploy makes the change, or use --file for a Compose project',
    );
  }
  // Other commands start faster without the code of a manager.
  const { planFiles } = await import('../stack/plan-files.js');
  await planFiles(session, { stack, files, prune, showValues }, world);
}
