import { existsSync } from 'node:fs';
import { resolve } from 'node:path';

import { Command } from 'commander';

import { NEVER } from '../../base/index.js';
import { CryptoRandom, PinoLogger, SystemClock } from '../../platform/index.js';
import { PRODUCT_VERSION } from '../../platform/product.js';

/** `swarmd stop-tasks`. It shares a flag with `parent`. */
export function stopTasksCommand(parent: Command): Command {
  const command = new Command('stop-tasks').description(
    'Stop the tasks of the process executor, which keep running when swarmd stops: each with its stop signal and grace ' +
      'period. Stop swarmd first. systemd does both at a shutdown.',
  );
  for (const option of parent.options) if (option.name() === 'state-dir') command.addOption(option);
  return command.action(async (flags: { readonly stateDir: string }) => {
    const stateDir = resolve(flags.stateDir, 'process');
    if (!existsSync(stateDir)) return;
    const { ProcessExecutor } = await import('../../executors/process/index.js');
    const deps = {
      clock: new SystemClock(),
      random: new CryptoRandom(),
      log: PinoLogger.create({ level: 'error', format: 'text' }),
    };
    const executor = new ProcessExecutor({ stateDir, engineVersion: PRODUCT_VERSION }, deps);
    try {
      await executor.stopAll(NEVER);
    } finally {
      await executor.close();
    }
  });
}
