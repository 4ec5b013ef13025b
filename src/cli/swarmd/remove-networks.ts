import { resolve } from 'node:path';

import { Command } from 'commander';

import { NEVER, refusal } from '../../base/index.js';
import { networkProcessOf } from '../../daemon/executor.js';
import { CryptoRandom, PinoLogger, SystemClock } from '../../platform/index.js';
import { overlayObstacle } from '../../platform/network/obstacle.js';
import { removeDeadPlugins } from '../../platform/engine/plugin-server.js';

/** `swarmd remove-networks`. It shares two flags with `parent`. */
export function removeNetworksCommand(parent: Command): Command {
  const command = new Command('remove-networks').description(
    "Remove the swarm's networks from this machine and its Docker Engine, and end the network process, which keeps running " +
      'when swarmd stops. Stop swarmd first. Containers keep running, without these networks.',
  );
  for (const option of parent.options)
    if (['state-dir', 'engine-addr'].includes(option.name())) command.addOption(option);
  return command.action(async (flags: { readonly stateDir: string; readonly engineAddr: string }) => {
    const obstacle = overlayObstacle();
    if (obstacle !== undefined) throw refusal(`remove-networks: ${obstacle}`);
    const { ownerOfNetworks } = await import('../../platform/network-process/client.js');
    await removeNetworks(ownerOfNetworks() ?? resolve(flags.stateDir), flags.engineAddr);
    process.stdout.write("the swarm's networks are removed from this machine\n");
  });
}

async function removeNetworks(stateDir: string, engineAddr: string): Promise<void> {
  const log = PinoLogger.create({ level: 'error', format: 'text' });
  const deps = { clock: new SystemClock(), random: new CryptoRandom(), log };
  const { DockerExecutor } = await import('../../executors/docker/index.js');
  const networkProcess = await networkProcessOf(stateDir, deps);
  const executor = new DockerExecutor({ engineAddr, stateDir: `${stateDir}/docker` }, { ...deps, networkProcess });
  try {
    await executor.removeNetworks(NEVER);
  } finally {
    await executor.close();
    await removeDeadPlugins();
  }
}
