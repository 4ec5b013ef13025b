import { spawnSync } from 'node:child_process';
import { dirname } from 'node:path';

import { SECOND_MS } from '../../base/index.js';
import { SWARMD_PATH } from '../product.js';

const TIMEOUT_MS = 20 * SECOND_MS;

/**
 * Lets swarmctl save its compiled code, for the users who cannot write beside the program. The command finds no socket,
 * but has loaded all nouns by then, and compiled most of what other commands need. Without the cache, swarmctl merely
 * starts more slowly.
 */
export function cacheSwarmctlCode(): void {
  const bin = dirname(SWARMD_PATH);
  const args = ['--socket', `${bin}/none`, 'network', 'ls'];
  spawnSync(`${bin}/swarmctl`, args, { stdio: 'ignore', env: { PATH: process.env['PATH'] }, timeout: TIMEOUT_MS });
}
