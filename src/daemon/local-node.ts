import { LocalNode } from '../engine-api/index.js';
import type { Node } from '../node/index.js';
import { hostInterfaces, runningInterfaces, sourceAddress } from '../platform/index.js';
import { isCrash, recordCrash } from './crash-record.js';
import { createNode } from './create-node.js';
import { raftTiming } from './raft-timing.js';
import type { DaemonSettings } from './settings.js';
import type { World } from './world.js';

/** Subdirectory of the state directory for the state of a {@link LocalNode}. */
export const ENGINE_NODE_DIRECTORY = 'swarm';

/** Holds the newest node. Each restart makes another one. */
export interface CurrentNode {
  node: Node | undefined;
}

/** This machine's part in a swarm, which creates, joins, resumes and leaves it, and restarts a node that has failed. */
export function createLocalNode(
  settings: DaemonSettings,
  controlSocket: string,
  world: World,
  current: CurrentNode,
): LocalNode {
  const { deps } = world;
  const { clock, log, disk } = deps;
  const local: LocalNode = new LocalNode(
    {
      stateDir: `${settings.stateDir}/${ENGINE_NODE_DIRECTORY}`,
      controlSocket,
      defaultAdvertiseAddr: settings.defaultAdvertiseAddr ?? '',
    },
    {
      disk,
      clock,
      log,
      interfaces: hostInterfaces,
      sourceAddress,
      createNode: (options, dataPathAddr) => {
        world.setAddresses(options.advertiseRemoteApi, dataPathAddr);
        current.node = createNode(
          settings,
          { ...options, dataPathAddr, timing: raftTiming(settings) },
          { ...deps, lostAddress: () => local.lostAddress(runningInterfaces()) },
        );
        return current.node;
      },
      onError: (error) => {
        if (!isCrash(error)) return;
        recordCrash(settings.stateDir, error, log);
        deps.supervisor?.noteCrash(clock.nowMs());
      },
      removeTasks: (nodeId) => world.removeTasks(nodeId),
    },
  );
  return local;
}
