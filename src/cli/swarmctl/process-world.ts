import { resolve } from 'node:path';

import { BackupCipher } from '../../platform/backup-crypto.js';
import { SystemClock } from '../../platform/clock.js';
import { NodeDisk } from '../../platform/disk.js';
import { DockerClient } from '../../platform/docker-client/index.js';
import { CryptoRandom } from '../../platform/random.js';
import { dialControlSocket } from '../../platform/rpc/index.js';
import { PRODUCT_VERSION } from '../product.js';
import { ProcessTerminal, socketProblem } from './process-terminal.js';
import type { World } from './program.js';

export function processWorld(signal: AbortSignal): World {
  const clock = new SystemClock();
  return {
    version: PRODUCT_VERSION,
    environment: process.env,
    terminal: new ProcessTerminal(),
    clock,
    signal,
    files: {
      disk: new NodeDisk(),
      random: new CryptoRandom(),
      crypto: new BackupCipher(),
      absolute: (path) => resolve(path),
    },
    web: {
      // Import on demand: other commands start faster without the server code.
      openDashboard: async (port, manager, socket) => {
        const { openDashboard } = await import('./open-dashboard.js');
        return openDashboard(port, manager, socket, { clock, random: new CryptoRandom(), version: PRODUCT_VERSION });
      },
    },
    openEngine: (address) => {
      const client = new DockerClient(address);
      return {
        json: (request, inner) => client.json(request, inner),
        stream: (request, inner) => client.stream(request, inner),
        [Symbol.dispose]: () => client.close(),
      };
    },
    docker: async (engine, args, inner, input) => {
      const { runDocker } = await import('./stack/run-docker.js');
      return runDocker(engine, args, inner, input);
    },
    openDocker: async () => (await import('./compose/process-docker.js')).processDocker(),
    describeClient: async (directory, inner) =>
      (await import('./stack/describe-client.js')).describeClient(directory, inner),
    openMachines: async () => (await import('./process-machines.js')).thisWorkstation(clock),
    dial: (path) => dialControlSocket(path, { clock }),
    dialContext: async (name) => (await import('./dial-context.js')).dialContext(name, process.env, clock),
    socketProblem,
  };
}
