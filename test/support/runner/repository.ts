import { createRequire } from 'node:module';
import { dirname } from 'node:path';

/** The top directory of this repository. Benchmarks run compiled copies of these files, from another depth. */
export const REPOSITORY = dirname(createRequire(import.meta.url).resolve('swarmkit-ts/package.json'));
