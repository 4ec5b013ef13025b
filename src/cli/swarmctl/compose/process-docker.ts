import { randomUUID } from 'node:crypto';
import { closeSync, existsSync, mkdirSync, openSync, unlinkSync, writeFileSync } from 'node:fs';

import { spawnDocker } from '../stack/run-docker.js';
import type { DockerCommand } from './docker-command.js';

export function processDocker(): DockerCommand {
  const lent: number[] = [];
  // Attestations would give an unchanged image a new digest with each build. sudo drops PWD, which many projects use.
  const env = { BUILDX_NO_DEFAULT_ATTESTATIONS: '1', PWD: process.cwd(), ...process.env };
  return {
    run: (args, options, signal) => spawnDocker(args, { ...options, input: options.input ?? '', env }, signal),
    lend: (text) => {
      // The file is in memory, and loses its name before it gets the text: even a killed process leaves nothing.
      const path = `/dev/shm/swarmctl-${randomUUID()}`;
      const descriptor = openSync(path, 'wx', 0o600);
      lent.push(descriptor);
      unlinkSync(path);
      writeFileSync(descriptor, text);
      return `/proc/${process.pid}/fd/${descriptor}`;
    },
    exists: existsSync,
    makeDirectory: (path) => void mkdirSync(path, { recursive: true }),
    [Symbol.dispose]: () => {
      for (const descriptor of lent.splice(0)) closeSync(descriptor);
    },
  };
}
