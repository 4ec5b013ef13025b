import { defineConfig } from 'vitest/config';

import { PATTERNS } from './scripts/testing/files.mjs';
import { BUILT, builtCode, exportedClient } from './test/support/runner/built-code.js';
import { FILES_MAX, ownNetwork } from './test/support/runner/own-network.js';
import { canMakeNetworks, isPrivileged } from './test/support/runner/privileges.js';
import { SlowestFirst } from './test/support/runner/slowest-first.js';

const canUnshare = isPrivileged() && canMakeNetworks();
/** `npm test` has just built, so unit tests can take the built modules, which run faster. */
const isBuilt = process.env['SWARMKIT_BUILT'] === '1';

export default defineConfig({
  test: {
    sequence: { sequencer: SlowestFirst },
    projects: [
      {
        plugins: isBuilt ? [exportedClient(), builtCode()] : [exportedClient()],
        test: {
          name: 'unit',
          server: { deps: { external: [BUILT] } },
          include: [PATTERNS.unit],
          setupFiles: ['test/support/runner/property-seed.ts', 'test/support/runner/equal-bytes.ts'],
          // Simulations take long where other programs are busy.
          testTimeout: 180_000,
          hookTimeout: 180_000,
          // Modules have no state of their own, and loading them for each file takes longer than most tests.
          isolate: false,
          maxWorkers: 2,
        },
      },
      {
        plugins: [builtCode()],
        test: {
          name: 'e2e',
          server: { deps: { external: [BUILT] } },
          include: [PATTERNS.e2e],
          globalSetup: ['test/support/runner/global-setup.ts'],
          testTimeout: 180_000,
          hookTimeout: 180_000,
          // A process of its own would cost each file a second of processor time.
          isolate: false,
          setupFiles: ['test/support/runner/clean-network.ts'],
          // They mostly wait. Without networks of their own they would take each other's ports.
          ...(canUnshare ? { pool: ownNetwork, maxWorkers: FILES_MAX } : { maxWorkers: 1 }),
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: 'kernel',
          include: [PATTERNS.kernel],
          globalSetup: ['test/support/runner/global-setup.ts'],
          testTimeout: 600_000,
          hookTimeout: 1_200_000,
        },
      },
      {
        test: {
          name: 'machine',
          include: [PATTERNS.machine],
          fileParallelism: false,
          globalSetup: ['test/support/runner/global-setup.ts'],
          testTimeout: 600_000,
          hookTimeout: 180_000,
        },
      },
      {
        test: {
          name: 'soak',
          include: [PATTERNS.soak],
          globalSetup: ['test/support/runner/global-setup.ts'],
          hookTimeout: 180_000,
          ...(canUnshare ? { pool: ownNetwork, setupFiles: ['test/support/runner/clean-network.ts'] } : {}),
        },
      },
      {
        test: {
          name: 'vm',
          include: [PATTERNS.vm],
          fileParallelism: false,
          globalSetup: ['test/support/runner/global-setup.ts'],
          testTimeout: 900_000,
          hookTimeout: 900_000,
          ...(canUnshare ? { pool: ownNetwork } : {}),
        },
      },
      {
        test: {
          name: 'setups',
          include: [PATTERNS.setups],
          globalSetup: ['test/support/runner/global-setup.ts'],
          testTimeout: 3_600_000,
          hookTimeout: 900_000,
        },
      },
      {
        test: {
          name: 'record-release',
          include: [PATTERNS['record-release']],
          globalSetup: ['test/support/runner/global-setup.ts'],
          testTimeout: 900_000,
          hookTimeout: 180_000,
        },
      },
    ],
  },
});
