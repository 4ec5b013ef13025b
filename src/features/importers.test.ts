import { globSync, readFileSync } from 'node:fs';

import { expect, it } from 'vitest';

const COMPONENTS = 'src/{agent,executors,manager,node}/**/*.ts';

/**
 * An executor's side of an interface in `src/agent/exec` that exists for a feature. The feature calls it, and its model
 * holds the rules and records that both sides share.
 */
const IMPLEMENTATIONS = [
  // `ComposeProjects`, for `adoption`
  'src/executors/docker/takeovers/build-files.ts',
  'src/executors/docker/takeovers/compose-comparison.ts',
  'src/executors/docker/takeovers/compose-projects.ts',
  'src/executors/docker/takeovers/own-files.ts',
  'src/executors/docker/takeovers/saved-log.ts',
  // `LocalVolumes`, `VolumeStamps`, `MountedFiles`, `NodeContainers` and `ContainerFiles`, for `data`
  'src/executors/docker/volumes/container-files.ts',
  'src/executors/docker/volumes/dropped-volumes.ts',
  'src/executors/docker/volumes/task-asides.ts',
  'src/executors/docker/takeovers/handback.ts',
  'src/executors/docker/volumes/local-volumes.ts',
  'src/executors/docker/volumes/mounted-files.ts',
  'src/executors/docker/volumes/node-containers.ts',
  'src/executors/docker/volumes/volume-stamps.ts',
  // `Executor.inventory`, for `inventory`
  'src/executors/docker/inventory.ts',
  'src/executors/process/inventory.ts',
];

/** Each of these implements `ContainerStep` for a feature. */
const CONTAINER_STEPS = [
  'src/executors/docker/volumes/folder-volumes.ts',
  'src/executors/docker/containers/post-start.ts',
  'src/executors/docker/containers/proxy-folder.ts',
];

/** These call a feature. Before you add a file, see whether one of the extension points in docs/architecture.md fits. */
const CALLERS = [
  'src/agent/feature-parts.ts',
  'src/executors/docker/containers/container-options.ts',
  'src/executors/docker/containers/grants.ts',
  'src/executors/docker/networks/private-ports.ts',
  'src/manager/allocator/cnm/cluster-networks.ts',
  'src/manager/allocator/service-endpoint.ts',
  'src/manager/control-api/admission.ts',
  'src/manager/control-api/cluster.ts',
  'src/manager/control-api/deps.ts',
  'src/manager/control-api/resource.ts',
  'src/manager/control-api/rollback-target.ts',
  'src/manager/control-api/service-references.ts',
  'src/manager/control-api/service-update.ts',
  'src/manager/control-api/service.ts',
  'src/manager/orchestrator/task.ts',
  'src/manager/scheduler/affinities.ts',
  'src/manager/scheduler/node-info.ts',
  'src/manager/scheduler/requirements.ts',
];

/** These put a manager or a node together, and so hand the features what they need. */
const ASSEMBLERS = [
  'src/manager/automation.ts',
  'src/manager/cluster-objects.ts',
  'src/manager/feature-parts.ts',
  'src/manager/index.ts',
  'src/manager/leader-parts.ts',
  'src/manager/leader-proxy/served-services.ts',
  'src/manager/loss-gate.ts',
  'src/manager/manager-operator.ts',
  'src/manager/manager-services.ts',
  'src/manager/manager.ts',
  'src/manager/planning.ts',
  'src/manager/rehearsal.ts',
  'src/manager/stack-changes.ts',
  'src/node/damaged-log.ts',
  'src/node/manager-options.ts',
  'src/node/node.ts',
  'src/node/restore.ts',
  'src/node/swarm-node.ts',
];

it("lets only the listed files of SwarmKit's components import a feature", () => {
  const files = globSync(COMPONENTS).filter((file) => !/\.test(-helper)?\.ts$/.test(file));
  const importers = files.filter((file) => readFileSync(file, 'utf8').includes('../features/'));
  expect(importers.sort()).toEqual([...IMPLEMENTATIONS, ...CONTAINER_STEPS, ...CALLERS, ...ASSEMBLERS].sort());
});
