/** The network process. Only swarmd starts it. */
import { setMaxListeners } from 'node:events';

import { canceled, isSwarmError, NEVER } from '../base/index.js';
import { SystemClock } from '../platform/clock.js';
import { NetworkServer } from '../platform/network-process/server.js';
import { releaseMemoryAfterWork } from '../platform/system/release-memory.js';

const [stateDir = '', build = ''] = process.argv.slice(2);
const stop = new AbortController();

function fail(error: unknown): never {
  process.stderr.write(`${error instanceof Error && !isSwarmError(error) ? error.stack : String(error)}\n`);
  process.exit(1);
}

function onListening(): void {
  if (process.connected) process.disconnect();
}

// Otherwise `top` shows it as "exe".
process.title = `swarmd-network ${stateDir}`;
setMaxListeners(0);
process.on('uncaughtException', fail);
process.once('SIGTERM', () => stop.abort(canceled('the network process')));
releaseMemoryAfterWork({ clock: new SystemClock() }, NEVER).catch(fail);
new NetworkServer({ stateDir, build }, stop.signal).run(onListening).then(() => process.exit(), fail);
