import { resolve } from 'node:path';

import { Command } from 'commander';

import { Code, errorText, NEVER, SILENT_LOGGER, SwarmError } from '../../base/index.js';
import { tlsProblemOf } from '../../ca/index.js';
import { ENGINE_NODE_DIRECTORY } from '../../daemon/local-node.js';
import { AesGcm, createRpcNetwork, CryptoRandom, NodeDisk, SystemClock, WEB_CRYPTO } from '../../platform/index.js';
import { resumption } from './daemon.js';
import type { DaemonFlags } from './flags.js';
import { withSecretFiles } from './secret-files.js';

type RecoverFlags = Pick<DaemonFlags, 'stateDir' | 'unlockKey' | 'unlockKeyFile'>;

/** `swarmd recover`. It shares its flags with `parent`, and takes them on either side of its name. */
export function recoverCommand(parent: Command): Command {
  const command = new Command('recover').description(
    'Let a manager whose log is damaged, or was set back by a disk snapshot, get the state from the other managers, which must have a quorum. ' +
      'The damaged files are kept. swarmd may be running.',
  );
  for (const option of parent.options)
    if (['state-dir', 'unlock-key', 'unlock-key-file'].includes(option.name())) command.addOption(option);
  return command.action(async (own: RecoverFlags) => {
    const before = parent.opts<RecoverFlags>();
    const { stateDir } = command.getOptionValueSource('stateDir') === 'cli' ? own : before;
    const aside = await recover({ ...before, ...own, stateDir }).catch(withKeyRemedy);
    const done = aside === undefined ? 'There is no log to set aside.' : `The damaged files are kept in ${aside}.`;
    process.stdout.write(`${done}\nswarmd joins the other managers by itself. If it is stopped, start it as usual.\n`);
  });
}

async function recover(flags: RecoverFlags): Promise<string | undefined> {
  const disk = new NodeDisk();
  const served = resolve(flags.stateDir, ENGINE_NODE_DIRECTORY);
  const stateDir = (await disk.exists(`${served}/certificates`)) ? served : resolve(flags.stateDir);
  const base = { disk, clock: new SystemClock(), random: new CryptoRandom(), log: SILENT_LOGGER };
  const deps = { ...base, network: createRpcNetwork(base), crypto: WEB_CRYPTO, aead: new AesGcm() };
  const { recoverManager } = await import('../../node/recover.js');
  return recoverManager({ stateDir, ...resumption(await withSecretFiles(flags, disk)) }, deps, NEVER);
}

function withKeyRemedy(error: unknown): never {
  if (tlsProblemOf(error) !== 'locked') throw error;
  const remedy = 'give the key that unlocks this manager, with --unlock-key-file FILE or --unlock-key SWMKEY-1-…';
  throw new SwarmError(Code.FAILED_PRECONDITION, `${errorText(error)}: ${remedy}`, { cause: error });
}
