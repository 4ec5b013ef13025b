import type { Command } from 'commander';

import { errorText } from '../base/index.js';
import { NodeDisk } from '../platform/index.js';
import { SWARMD_PATH } from '../platform/product.js';
import { runDaemon } from './swarmd/daemon.js';
import { checkEarlierState } from './swarmd/earlier-state.js';
import { checkFlags } from './swarmd/flag-rules.js';
import type { DaemonFlags } from './swarmd/flags.js';
import { swarmdProgram } from './swarmd/program.js';
import { recoverCommand } from './swarmd/recover.js';
import { removeNetworksCommand } from './swarmd/remove-networks.js';
import { restoreCommand } from './swarmd/restore-command.js';
import { setAddressCommand } from './swarmd/set-address.js';
import { setupCommand } from './swarmd/setup.js';
import { stopTasksCommand } from './swarmd/stop-tasks.js';

/** Exit code for errors in the command line, as in swarmctl. */
const USAGE_EXIT_CODE = 2;

const program = swarmdProgram()
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : USAGE_EXIT_CODE))
  .configureOutput({ outputError: (text, write) => write(`swarmd: ${text.replace(/^error: /, '')}`) })
  .enablePositionalOptions()
  .hook('preSubcommand', passOnFlags)
  .action(async () => {
    process.exitCode = await runDaemon(checkedFlags(program));
  });
const flagsOf = (args: readonly string[]): DaemonFlags =>
  checkedFlags(swarmdProgram().copyInheritedSettings(program).parse(args, { from: 'user' }));
const setup = setupCommand(SWARMD_PATH, {
  flags: flagsOf,
  state: (args) => checkEarlierState(flagsOf(args), new NodeDisk()),
});
program.addCommand(setup.copyInheritedSettings(program));
program.addCommand(recoverCommand(program).copyInheritedSettings(program));
program.addCommand(setAddressCommand(program).copyInheritedSettings(program));
program.addCommand(restoreCommand(program).copyInheritedSettings(program));
program.addCommand(removeNetworksCommand(program).copyInheritedSettings(program));
program.addCommand(stopTasksCommand(program).copyInheritedSettings(program));

program.parseAsync().catch((error: unknown) => {
  // A timer or socket that was left open must not keep the process alive: systemd restarts it only after it has ended.
  process.stderr.write(`swarmd: ${errorText(error)}\n`, () => process.stdout.write('', () => process.exit(1)));
});

function checkedFlags(parsed: typeof program): DaemonFlags {
  const flags = parsed.opts<DaemonFlags>();
  checkFlags(flags, (flag) => parsed.getOptionValueSource(flag) === 'cli');
  return flags;
}

/** A flag before a command counts for it too. Otherwise the command would act on the default state or engine. */
function passOnFlags(parent: Command, command: Command): void {
  for (const name of command.options.map((option) => option.attributeName())) {
    if (parent.getOptionValueSource(name) === 'cli')
      command.setOptionValueWithSource(name, parent.getOptionValue(name), 'cli');
  }
}
