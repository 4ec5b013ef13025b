import { canceled } from '../base/index.js';
import { NodeConnector } from '../platform/classic/index.js';
import { CryptoRandom, NodeDisk, SystemClock } from '../platform/index.js';
import { runSwarm } from './swarm/run.js';

/** How long a stop may take before the process exits. */
const STOP_TIMEOUT_MS = 10_000;

const stop = new AbortController();
for (const name of ['SIGINT', 'SIGTERM'] as const) {
  process.on(name, () => {
    // A second signal exits at once.
    if (stop.signal.aborted) process.exit(1);
    stop.abort(canceled('swarm'));
    setTimeout(() => process.exit(1), STOP_TIMEOUT_MS).unref();
  });
}
// The reader of our output may close the pipe early, as `head` does.
process.stdout.on('error', () => process.exit(0));

const world = {
  environment: process.env,
  clock: new SystemClock(),
  random: new CryptoRandom(),
  disk: new NodeDisk(),
  connector: new NodeConnector(),
  write: (text: string) => void process.stdout.write(text),
  writeError: (text: string) => void process.stderr.write(text),
  signal: stop.signal,
};
void runSwarm(process.argv.slice(2), world).then((code) => {
  // Do not close the store session of an engine that joined: it expires by itself, or a restart takes it over before.
  process.stdout.write('', () => process.exit(code));
});
