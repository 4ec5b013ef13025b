import { Option } from 'commander';

import { repeatedOption, type Noun } from '../program.js';
import type { CopyFlags } from '../../../features/tunnels/client/copy.js';
import { attach, exec, type ExecFlags } from '../../../features/tunnels/client/exec.js';

export function addAccessCommands(noun: Noun): void {
  noun.command<ExecFlags>(
    {
      usage: 'exec <task> [command...]',
      description: 'Run a command (default: sh) in a task on any node, and exit with its code',
      endsWithCommand: true,
      options: [
        new Option('-t, --tty', 'give the command a terminal (default: if input and output are one)'),
        new Option('-T, --no-tty', 'give it no terminal'),
        new Option('-i, --interactive').hideHelp(),
        new Option('-d, --detach', 'start the command, and do not wait for it'),
        new Option('-u, --user <user>', "name or id, with an optional :group (default: the task's)"),
        repeatedOption('-e, --env <NAME=value>', 'set a variable; NAME alone passes on yours'),
        new Option('-w, --workdir <path>', "working directory (default: the task's)"),
      ],
    },
    exec,
  );
  noun.command(
    {
      usage: 'attach <task>',
      description: "Connect to the input and output of a task's own process; Ctrl-C only detaches",
      options: [new Option('--no-stdin', 'send no input')],
    },
    attach,
  );
  noun.command<CopyFlags>(
    {
      usage: 'cp <source> <target>',
      description: 'Copy a file or folder from or to TASK:PATH; - is a tar archive on standard input or output',
      options: [
        new Option('-L, --follow-link', 'if the source is a link, copy what it points to'),
        new Option('--as-task-user', "give copies in the task to the task's user (default: root)"),
        new Option('-q, --quiet', 'show no progress'),
      ],
    },
    // Import on demand: other commands start faster without the code for archives.
    async (...given) => (await import('../../../features/tunnels/client/copy.js')).copy(...given),
  );
}
