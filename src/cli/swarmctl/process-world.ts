import { refuseTooOldManager } from '../../features/manager-release.js';
import { BackupCipher } from '../../platform/crypto/backup-crypto.js';
import { SystemClock } from '../../platform/clock.js';
import { deployTools } from '../../platform/client/deploy-tools.js';
import { NodeDisk } from '../../platform/storage/disk.js';
import { PRODUCT_VERSION } from '../../platform/product.js';
import { CryptoRandom } from '../../platform/random.js';
import { dialControlSocket } from '../../platform/rpc/index.js';
import { socketProblem } from '../../platform/storage/user-paths.js';
import { ProcessTerminal } from './process-terminal.js';
import type { World } from './program.js';

export function processWorld(signal: AbortSignal): World {
  const clock = new SystemClock();
  const terminal = new ProcessTerminal();
  const note = (text: string): void => void terminal.writeError(`${text}\n`).catch(() => undefined);
  const tools = deployTools();
  return {
    ...tools,
    files: { ...tools.files, disk: new NodeDisk(), crypto: new BackupCipher() },
    environment: process.env,
    terminal,
    clock,
    signal,
    web: {
      // Import on demand: other commands start faster without the server code.
      openDashboard: async (port, manager, socket) => {
        const { openDashboard } = await import('./open-dashboard.js');
        return openDashboard(port, manager, socket, { clock, random: new CryptoRandom(), version: PRODUCT_VERSION });
      },
    },
    openMachines: async () => (await import('./process-machines.js')).thisWorkstation(clock),
    dial: (path) => dialControlSocket(path, { clock }),
    dialContext: async (name) =>
      (await import('../../platform/docker-command/dial-context.js')).dialContext(name, process.env, clock, note),
    checkRelease: refuseTooOldManager,
    socketProblem,
  };
}
