import { canceled } from '../base/index.js';
import { processWorld } from './swarmctl/process-world.js';
import { programFor } from './swarmctl/program-for.js';
import { EXIT } from './swarmctl/program.js';

const interrupted = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM'] as const) {
  process.on(signal, () => {
    // A second signal exits at once.
    if (interrupted.signal.aborted) process.exit(EXIT.interrupted);
    interrupted.abort(canceled('swarmctl'));
  });
}

const args = process.argv.slice(2);
void programFor(args, processWorld(interrupted.signal)).then(async (program) => {
  process.exitCode = await program.run(args);
});
