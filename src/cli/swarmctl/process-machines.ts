import { dirname } from 'node:path';

import { Code, isSwarmError, refusal, type Clock } from '../../base/index.js';
import { withoutEngine } from '../../features/compose/client/docker-command.js';
import type { Workstation } from '../../features/machines/client/machine.js';
import { spawnDocker } from '../../platform/docker-command/run-docker.js';
import { ownPackages, packagesAt } from '../../platform/machines/package-files.js';
import { logIn } from '../../platform/machines/ssh-machine.js';
import { openSsh } from '../../platform/machines/ssh.js';
import { SWARMD_PATH } from '../../platform/product.js';
import { badValue } from './usage-error.js';

/** @param home the checkout or the package from which this program runs. */
export function thisWorkstation(clock: Clock, home = dirname(dirname(SWARMD_PATH))): Workstation {
  return {
    connect: async (target, mayAsk, signal) =>
      logIn(target, await openSsh(target, { mayAsk, environment: process.env }, signal), clock, signal),
    packages: async (path) => {
      const files = await (path === undefined ? ownPackages(home) : packagesAt(path));
      if (path === undefined || files.length > 0) return files;
      throw badValue('--package', path, 'name a .deb or .tar.gz of "npm run package", or a folder with such files');
    },
    contexts,
    contextHost: async (name, signal) => {
      if (!(await contexts(signal)).includes(name)) return undefined;
      return dockerContext(['inspect', '--format', '{{.Endpoints.docker.Host}}', name], signal);
    },
    createContext: async (name, host, signal) =>
      void (await dockerContext(['create', name, '--docker', `host=${host}`], signal)),
  };
}

async function contexts(signal: AbortSignal): Promise<readonly string[]> {
  return (await dockerContext(['ls', '--quiet'], signal)).split('\n');
}

async function dockerContext(args: readonly string[], signal: AbortSignal): Promise<string> {
  const options = { env: withoutEngine(process.env), input: '' };
  const { code, out, err } = await spawnDocker(['context', ...args], options, signal).catch((error: unknown) => {
    if (!isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
    throw refusal('this computer has no docker command, which keeps the contexts: install it, such as docker-cli');
  });
  if (code !== 0) throw refusal(`docker context ${args[0]} fails on this computer: ${err}`);
  return out.trim();
}
