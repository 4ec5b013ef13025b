import { globSync, readFileSync } from 'node:fs';

import { expect, it } from 'vitest';

const COMPONENTS = 'src/{agent,executors,manager/{allocator,control-api,dispatcher,orchestrator,scheduler}}/**/*.ts';

/** Before you add a file, see whether one of the extension points in docs/architecture.md fits. */
const IMPORTERS = [
  'src/agent/feature-parts.ts',
  'src/executors/docker/compose-comparison.ts',
  'src/executors/docker/compose-projects.ts',
  'src/executors/docker/container-files.ts',
  'src/executors/docker/container-options.ts',
  'src/executors/docker/folder-volumes.ts',
  'src/executors/docker/grants.ts',
  'src/executors/docker/handback.ts',
  'src/executors/docker/inventory.ts',
  'src/executors/docker/local-volumes.ts',
  'src/executors/docker/mounted-files.ts',
  'src/executors/docker/node-containers.ts',
  'src/executors/docker/own-files.ts',
  'src/executors/docker/post-start.ts',
  'src/executors/docker/private-ports.ts',
  'src/executors/docker/proxy-folder.ts',
  'src/executors/docker/saved-log.ts',
  'src/executors/process/inventory.ts',
  'src/manager/allocator/cnm/cluster-networks.ts',
  'src/manager/allocator/service-endpoint.ts',
  'src/manager/control-api/admission.ts',
  'src/manager/control-api/cluster.ts',
  'src/manager/control-api/service-references.ts',
  'src/manager/control-api/service-update.ts',
  'src/manager/control-api/service.ts',
  'src/manager/orchestrator/successors.ts',
  'src/manager/orchestrator/task.ts',
  'src/manager/scheduler/affinities.ts',
  'src/manager/scheduler/node-info.ts',
  'src/manager/scheduler/requirements.ts',
];

it("lets only the listed files of SwarmKit's components import a feature", () => {
  const files = globSync(COMPONENTS).filter((file) => !/\.test(-helper)?\.ts$/.test(file));
  expect(files.filter((file) => readFileSync(file, 'utf8').includes('../features/')).sort()).toEqual(IMPORTERS);
});
