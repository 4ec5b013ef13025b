import { Code, SwarmError } from '../base/index.js';
import { tlsProblem, tlsProblemOf } from '../ca/index.js';
import { writeMemberState } from '../consensus/member/index.js';
import { readDockerState, type DockerState, type DockerStateDeps } from './docker-state/docker-state.js';
import { makeState, refuseUsed, writeIdentity, type NewStateDeps } from './new-state.js';
import { RemotesFile } from './remotes-file.js';

/** The known managers. Our nodes use the same file format. */
const MANAGERS = 'state.json';

/** The start options of the engine's node. Our Engine API uses the same file format. */
const START = 'docker-state.json';

const FILE_MODE = 0o600;

export interface ImportOptions {
  /** The subdirectory `swarm` of a stopped Docker engine's data directory. An absolute path. It is only read. */
  readonly directory: string;
  /** An absolute path. The directory must be missing or empty. */
  readonly stateDir: string;
  /** Needed if the cluster locks its managers. They stay locked with this key. */
  readonly unlockKey?: Uint8Array;
  /** The node will start as the only manager. Then an expired certificate is accepted. */
  readonly forceNewCluster: boolean;
  /** The Engine API will start the node, with the addresses of the Docker engine. */
  readonly engineApi: boolean;
  /** The advertised address, `host:port`, for a start without the Engine API. */
  readonly advertiseAddr?: string;
}

/**
 * Creates the state directory of a manager from that of a stopped Docker engine. A node started there is the same
 * member of the same swarm and continues from the engine's state.
 * @throws SwarmError that says why the import is impossible. It writes nothing then.
 */
export async function importDocker(
  options: ImportOptions,
  deps: NewStateDeps & DockerStateDeps,
  signal: AbortSignal,
): Promise<void> {
  const { directory, stateDir, forceNewCluster, engineApi } = options;
  const { disk, log } = deps;
  await refuseUsed(stateDir, '--import-docker', disk);
  const { security, kek, raft } = await read(options, deps, signal);
  const { nodeId, clusterId } = security.peer;
  const managers = await new RemotesFile(directory, deps).load();
  if (!engineApi && options.advertiseAddr === undefined) {
    throw unknownAddress(managers.find((peer) => peer.nodeId === nodeId)?.addr ?? raft.member.addr);
  }
  const kept = [managers.length > 0 ? MANAGERS : undefined, engineApi ? START : undefined].filter(
    (name) => name !== undefined,
  );
  const files = await Promise.all(
    kept.map(async (name) => [name, await disk.readFile(`${directory}/${name}`)] as const),
  );
  await makeState(stateDir, disk, async (staging) => {
    const identity = { root: security.rootCa, credentials: security.credentials, kek };
    const cipher = await writeIdentity(staging, identity, deps);
    await writeMemberState(staging, raft, { ...deps, cipher }, signal);
    for (const [name, bytes] of files) await disk.writeFileAtomic(`${staging}/${name}`, bytes, FILE_MODE);
  });
  const index = raft.entries.at(-1)?.Index ?? raft.hardState.commit;
  const fields = { 'cluster.id': clusterId, 'node.id': nodeId, 'raft.index': index.toString() };
  log.info(fields, 'took over the state of a stopped Docker engine');
  log.warn({ directory }, 'never start a Docker engine with this directory again: this manager would be there twice');
  if (managers.length < 2 || forceNewCluster) return;
  log.warn(
    { managers: managers.length },
    'this is one of several managers: it serves as soon as it reaches a majority of them',
  );
}

async function read(
  { directory, unlockKey, forceNewCluster }: ImportOptions,
  deps: DockerStateDeps,
  signal: AbortSignal,
): Promise<DockerState> {
  const unlocking = unlockKey === undefined ? {} : { unlockKey };
  try {
    return await readDockerState({ directory, allowExpired: forceNewCluster, ...unlocking }, deps, signal);
  } catch (error) {
    if (tlsProblemOf(error) !== 'expired') throw error;
    const text = `the certificate in ${directory} has expired: add --force-new-cluster, once, to continue with it as the only manager`;
    throw tlsProblem('expired', text, error);
  }
}

/** Workers only reconnect to the address that they know. */
function unknownAddress(known: string): SwarmError {
  const port = known.slice(known.lastIndexOf(':'));
  return new SwarmError(
    Code.INVALID_ARGUMENT,
    `--import-docker: the nodes of this swarm know this manager at ${known}: add, now and at later starts, ` +
      `--listen-remote-api 0.0.0.0${port} --advertise-remote-api ${known}`,
  );
}
