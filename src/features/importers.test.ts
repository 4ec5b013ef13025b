import { globSync, readFileSync } from 'node:fs';

import { expect, it } from 'vitest';

const COMPONENTS = 'src/{agent,executors,manager/{allocator,control-api,dispatcher,orchestrator,scheduler}}/**/*.ts';

/**
 * An executor's side of an interface in `src/agent/exec` that exists for a feature. The feature calls it, and its model
 * holds the rules and records that both sides share.
 */
const IMPLEMENTATIONS = [
  // `ComposeProjects`, for `adoption`
  'src/executors/docker/compose-comparison.ts',
  'src/executors/docker/compose-projects.ts',
  'src/executors/docker/own-files.ts',
  'src/executors/docker/saved-log.ts',
  // `LocalVolumes`, `MountedFiles`, `NodeContainers` and `ContainerFiles`, for `data`
  'src/executors/docker/container-files.ts',
  'src/executors/docker/handback.ts',
  'src/executors/docker/local-volumes.ts',
  'src/executors/docker/mounted-files.ts',
  'src/executors/docker/node-containers.ts',
  // `Executor.inventory`, for `inventory`
  'src/executors/docker/inventory.ts',
  'src/executors/process/inventory.ts',
];

/** Each of these implements `ContainerStep` for a feature. */
const CONTAINER_STEPS = [
  'src/executors/docker/folder-volumes.ts',
  'src/executors/docker/post-start.ts',
  'src/executors/docker/proxy-folder.ts',
];

/** These call a feature. Before you add a file, see whether one of the extension points in docs/architecture.md fits. */
const CALLERS = [
  'src/agent/feature-parts.ts',
  'src/executors/docker/container-options.ts',
  'src/executors/docker/grants.ts',
  'src/executors/docker/private-ports.ts',
  'src/manager/allocator/cnm/cluster-networks.ts',
  'src/manager/allocator/service-endpoint.ts',
  'src/manager/control-api/admission.ts',
  'src/manager/control-api/cluster.ts',
  'src/manager/control-api/service-references.ts',
  'src/manager/control-api/service-update.ts',
  'src/manager/control-api/service.ts',
  'src/manager/orchestrator/replicated-orchestrator.ts',
  'src/manager/orchestrator/task.ts',
  'src/manager/scheduler/affinities.ts',
  'src/manager/scheduler/node-info.ts',
  'src/manager/scheduler/requirements.ts',
];

it("lets only the listed files of SwarmKit's components import a feature", () => {
  const files = globSync(COMPONENTS).filter((file) => !/\.test(-helper)?\.ts$/.test(file));
  const importers = files.filter((file) => readFileSync(file, 'utf8').includes('../features/'));
  expect(importers.sort()).toEqual([...IMPLEMENTATIONS, ...CONTAINER_STEPS, ...CALLERS].sort());
});
