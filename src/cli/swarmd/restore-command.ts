import { Command, Option } from 'commander';

import type { RestoreCommandFlags } from './restore-swarm.js';

/** `swarmd restore`. It takes `--state-dir` on either side of its name. */
export function restoreCommand(parent: Command): Command {
  const command = new Command('restore')
    .description(
      'Prepare this machine as the only manager of a lost swarm, with its state and its built images. ' +
        'swarmctl node add --restore does this by ssh.',
    )
    .argument('<file>', 'the recovery file of swarmctl cluster backup --to, or a backup file')
    .requiredOption('--advertise-addr <address>', 'the address of this machine for the other nodes')
    .option('--key-file <file>', 'for a backup file: the file with its key or passphrase')
    .option('--snapshot <id>', 'for a recovery file: an earlier backup of the swarm instead of the newest')
    .option('--no-encrypt', 'accept clear text if an unencrypted swarm of private addresses gets a public one')
    .option('--dry-run', 'only fetch the backup and check it')
    .option('--json', 'print the result as JSON')
    .addOption(new Option('--name <name>', 'name of the file in messages').hideHelp());
  for (const option of parent.options) if (option.name() === 'state-dir') command.addOption(option);
  return command.action(async (file: string, own: RestoreCommandFlags) => {
    const { stateDir } = command.getOptionValueSource('stateDir') === 'cli' ? own : parent.opts<RestoreCommandFlags>();
    const { runRestore } = await import('./restore-swarm.js');
    await runRestore(file, { ...own, stateDir, encrypt: own.encrypt && parent.opts<RestoreCommandFlags>().encrypt });
  });
}
