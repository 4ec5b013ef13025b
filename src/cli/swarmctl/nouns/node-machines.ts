import { Option } from 'commander';

import type { AddFlags } from '../../../features/machines/client/add-checks.js';
import type { InContext } from '../../../features/machines/client/add.js';
import type { MachineTools } from '../../../features/machines/client/machine.js';
import { parseSshTarget } from '../../../features/machines/client/ssh-target.js';
import type { UpgradeFlags } from '../../../features/machines/client/upgrade.js';
import type { Noun, World } from '../program.js';
import { Session } from '../session.js';
import { UsageError } from '../usage-error.js';

/** The commands that work on machines by ssh. Their code is loaded on demand. */
export function addMachineCommands(noun: Noun, world: World): void {
  const packageOption = (): Option =>
    new Option('--package <path>', "a package, or a folder of them (default: dist/packages, or this program's own)");
  const openTools = (): Promise<MachineTools> =>
    world.openMachines?.() ?? Promise.reject(new Error('there is no ssh command here'));
  noun.command<AddFlags>(
    {
      usage: 'add <host>',
      description: 'Check a machine by ssh ([user@]host[:port]), install swarmd there, and make it a node',
      options: [
        new Option('--init', 'begin a swarm, and create the docker context of --context (default: its hostname)'),
        new Option('--manager', 'join as a manager'),
        new Option('--advertise-addr <address>', 'its address for the other nodes, or the device that has it'),
        packageOption(),
        new Option('--no-encrypt', 'with --init: leave the traffic between nodes in clear text'),
        new Option('--no-port-check', 'do not test the ports between it and the other nodes beforehand'),
      ],
    },
    async (session, [host = ''], flags) => {
      const target = parseSshTarget(host);
      if (flags.encrypt === false && flags.init !== true) {
        throw new UsageError('--no-encrypt: needs --init, because it is a setting of the whole swarm');
      }
      const inContext: InContext = async (context, work) => {
        const { terminal, clock, signal, environment } = session;
        const channel = await world.dialContext(context);
        const inSwarm = new Session({ ...session.flags, context }, channel, terminal, clock, signal, environment);
        await work(inSwarm).finally(() => channel.close());
      };
      const { addMachine } = await import('../../../features/machines/client/add.js');
      await addMachine(session, { tools: await openTools(), inContext }, target, flags);
    },
  );
  noun.command<UpgradeFlags>(
    {
      usage: 'upgrade <hosts...>',
      description: 'Upgrade swarmd by ssh, one machine at a time and managers first',
      options: [
        packageOption(),
        new Option('-y, --yes', 'do not ask before a downgrade, or in a swarm of one or two managers'),
      ],
    },
    async (session, hosts, flags) => {
      const targets = [...new Set(hosts)].map(parseSshTarget);
      const { upgradeMachines } = await import('../../../features/machines/client/upgrade.js');
      await upgradeMachines(session, await openTools(), targets, flags);
    },
  );
}
