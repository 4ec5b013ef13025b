import { resolve } from 'node:path';

import type { World } from '../../daemon/world.js';
import { isFileLocked } from '../../platform/index.js';

/** Flags for replacing a Docker engine that is a manager. */
export interface ImportFlags {
  readonly importDocker?: string;
  readonly advertiseRemoteApi?: string;
  readonly engineApi?: string;
  readonly forceNewCluster?: boolean;
}

/** Imports the state of the Docker engine in the flags, if there is one. The daemon then starts with that state. */
export async function importFromFlags(
  { importDocker: directory, advertiseRemoteApi, engineApi, forceNewCluster }: ImportFlags,
  stateDir: string,
  unlockKey: Uint8Array | undefined,
  { deps }: World,
  signal: AbortSignal,
): Promise<void> {
  if (directory === undefined) return;
  const options = {
    directory: resolve(directory),
    stateDir,
    forceNewCluster: forceNewCluster === true,
    engineApi: engineApi !== undefined,
    ...(unlockKey === undefined ? {} : { unlockKey }),
    ...(advertiseRemoteApi === undefined ? {} : { advertiseAddr: advertiseRemoteApi }),
  };
  // Import on demand: this happens once in the life of a node.
  const { importDocker } = await import('../../node/import-docker.js');
  await importDocker(options, { ...deps, isLocked: isFileLocked }, signal);
}
