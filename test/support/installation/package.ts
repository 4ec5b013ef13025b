import { globSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { runCommand } from '../engines/docker-cli.js';

/** Root directory of this repository. */
export const ROOT = fileURLToPath(new URL('../../..', import.meta.url));

/** Timeout for npm, which reads and writes many files while other tests run. */
const TIMEOUT_MS = 120_000;

/** The Node.js program that npm installed for this machine. */
export const [NODE = 'node'] = globSync(`${ROOT}node_modules/node-linux-*/bin/node`);

/** This machine's architecture, as the packages for servers name it. */
export const ARCHITECTURE = process.arch === 'x64' ? 'amd64' : process.arch;

/** Runs npm in a directory that is also its home, so that it does not use the user's files. */
export async function npm(directory: string, args: readonly string[]): Promise<void> {
  const env = { HOME: directory, npm_config_cache: `${directory}/cache`, npm_config_audit: 'false' };
  const command = ['-c', 'cd "$0" && npm "$@"', directory, ...args];
  const { code, stderr } = await runCommand('sh', command, { env, timeoutMs: TIMEOUT_MS });
  if (code !== 0) throw new Error(`npm ${args.join(' ')}: ${stderr}`);
}

/** Packs the built repository and returns the path of the tarball. */
export async function packCheckout(directory: string): Promise<string> {
  await npm(directory, ['pack', ROOT, '--ignore-scripts']);
  const [tarball] = globSync(`${directory}/swarmkit-ts-*.tgz`);
  if (tarball === undefined) throw new Error(`npm pack left no tarball in ${directory}`);
  return tarball;
}
