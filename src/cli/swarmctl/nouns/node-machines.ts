import { Option } from 'commander';

import type { AddFlags, UpgradeFlags } from '../machine-commands.js';
import type { Noun, World } from '../program.js';

/** The commands that work on machines by ssh. Their code is loaded on demand. */
export function addMachineCommands(noun: Noun, world: World): void {
  const packageOption = (): Option =>
    new Option('--package <path>', "a package, or a folder of them (default: dist/packages, or this program's own)");
  noun.command<AddFlags>(
    {
      usage: 'add <host>',
      description: 'Check a machine by ssh ([user@]host[:port]), install swarmd there, and make it a node',
      options: [
        new Option('--init', 'initialize a swarm, and create the docker context of --context (default: its hostname)'),
        new Option('--restore <file>', 'like --init, but restore a lost swarm from its recovery file or a backup'),
        new Option('--key-file <file>', 'with --restore of a backup: the file with its key or passphrase'),
        new Option('--snapshot <id>', 'with --restore of a recovery file: an earlier backup instead of the newest'),
        new Option('--manager', 'join as a manager'),
        new Option('--advertise-addr <address>', 'address or interface to advertise to other nodes'),
        packageOption(),
        new Option('--no-encrypt', 'with --init or --restore: leave the traffic between nodes unencrypted'),
        new Option('--no-port-check', 'do not test the ports between it and the other nodes beforehand'),
      ],
    },
    async (session, [host = ''], flags) => (await import('../machine-commands.js')).add(session, world, host, flags),
  );
  noun.command<UpgradeFlags>(
    {
      usage: 'upgrade <hosts...>',
      description: 'Upgrade swarmd by ssh, one machine at a time and managers first',
      options: [packageOption(), new Option('-y, --yes', 'do not prompt in a swarm of one or two managers')],
    },
    async (session, hosts, flags) => (await import('../machine-commands.js')).upgrade(session, world, hosts, flags),
  );
}
