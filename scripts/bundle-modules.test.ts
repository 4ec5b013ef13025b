import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { expect, it } from 'vitest';

import { BUNDLE_OPTIONS, loadedModules } from './bundle-modules.mjs';

/** One module of each large thing that a worker does not run. */
const NOT_FOR_WORKERS = [
  'src/ca/ca-server.ts',
  'src/ca/x509.ts',
  'src/consensus/member/raft-node.ts',
  'src/dashboard/dashboard.ts',
  'src/engine-api/users/user-api.ts',
  'src/features/backups/manager/restore-server.ts',
  'src/features/deployments/manager/deployment-server.ts',
  'src/manager/manager.ts',
  'src/manager/scheduler/scheduler.ts',
  'src/node/restore.ts',
  'src/raft/raw-node.ts',
  'src/store/memory-store.ts',
];

// If this fails, a module that workers load has begun to import from one that only managers need. A module is loaded
// with all its imports, so move what workers need of it into a file of its own, or use import().
it('lets a worker with the docker executor start without the code of a manager', async () => {
  const parts = ['src/executors/docker/index.ts', 'src/platform/network-process/client.ts'];
  const loaded = await loadedBy('src/cli/swarmd.ts', parts);
  expect(loaded).toContain(resolve('src/executors/docker/executor.ts'));
  expect(NOT_FOR_WORKERS.filter((path) => !existsSync(path))).toEqual([]);
  expect(NOT_FOR_WORKERS.filter((path) => loaded.has(resolve(path)))).toEqual([]);
}, 120_000);

it('lets swarmctl list the nodes without the code of the other nouns', async () => {
  const nouns = ['node', 'stack', 'service', 'data', 'cluster'].map((noun) => `src/cli/swarmctl/nouns/${noun}.ts`);
  const loaded = await loadedBy('src/cli/swarmctl.ts', nouns.slice(0, 1));
  expect(nouns.filter((path) => !existsSync(path))).toEqual([]);
  expect(nouns.filter((path) => loaded.has(resolve(path)))).toEqual(nouns.slice(0, 1));
}, 120_000);

function loadedBy(input: string, parts: readonly string[]): Promise<ReadonlySet<string>> {
  const options = { input, resolve: { ...BUNDLE_OPTIONS.resolve, extensionAlias: { '.js': ['.ts', '.js'] } } };
  return loadedModules(
    options,
    parts.map((path) => resolve(path)),
  );
}
