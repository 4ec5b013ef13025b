import { networkName } from '../../../api/index.js';
import { Code, isSwarmError, SwarmError } from '../../../base/index.js';
import { readAdopted } from '../../adoption/client/adopted-project.js';
import { DATA_KIND, dataRecordIn } from '../../data/model/index.js';
import type { DeployTarget } from '../model/placement.js';
import type { ComposeDeps, Toolchain } from './deps.js';
import type { DockerCommand } from './docker-command.js';

/** The oldest supported major version of the docker command. It is the first whose stack files may have jobs. */
const DOCKER_MAJOR_MIN = 23;

const DOCKER_NEEDED = `docker ${DOCKER_MAJOR_MIN} or later (package docker-ce-cli)`;
const COMPOSE_NEEDED = 'Compose 2 or later (package docker-compose-plugin)';

interface Info {
  readonly Architecture: string;
  readonly Swarm?: { readonly NodeID?: string; readonly Cluster?: { readonly ID?: string } | null };
}

type ToolDeps = Pick<ComposeDeps, 'connection' | 'manager' | 'machine'>;

/** Checks that the docker command is installed and new enough. Returns the address of the engine that it uses. */
export async function checkDocker(deps: ToolDeps, docker: DockerCommand): Promise<string> {
  const { connection, manager, machine } = deps;
  const ask = (...args: readonly string[]) => docker.run(args, {}, connection.signal);
  const [cli, context] = await Promise.all([
    ask('--version'),
    ask('context', 'inspect', '--format={{.Endpoints.docker.Host}}'),
  ]);
  if (majorOf(cli.out) < DOCKER_MAJOR_MIN) {
    const lacking = (await hasCompose(deps, docker)) ? [DOCKER_NEEDED] : [DOCKER_NEEDED, COMPOSE_NEEDED];
    throw installationError(machine, lacking);
  }
  if (context.code !== 0 && manager.context === undefined) throw dockerCommandError(machine, `docker: ${context.err}`);
  return context.out.trim();
}

/**
 * Throws the error with which reading a project has failed, or a better one if Compose is missing or too old. Compose
 * is checked only now, because it takes as long to tell its version as to read a project.
 */
export async function explainMissingCompose(toolchain: Toolchain, error: unknown): Promise<never> {
  if (!isSwarmError(error, Code.INVALID_ARGUMENT) || (await hasCompose(toolchain, toolchain.docker))) throw error;
  throw installationError(toolchain.machine, [COMPOSE_NEEDED]);
}

async function hasCompose({ connection }: ToolDeps, docker: DockerCommand): Promise<boolean> {
  const { code, out } = await docker.run(['compose', 'version', '--short'], {}, connection.signal);
  return code === 0 && majorOf(out) >= 2;
}

function installationError(machine: ComposeDeps['machine'], lacking: readonly string[]): SwarmError {
  return dockerCommandError(machine, `to deploy a Compose project, install ${lacking.join(' and ')}`);
}

/**
 * Refuses an engine that is not reached through a local socket. It applies to commands without `--context`, which
 * assume that the project's files and the engine are on one machine.
 */
export function checkEngine({ machine }: Pick<ComposeDeps, 'machine'>, address: string): void {
  if (address.startsWith('unix://')) return;
  const remedy = 'add --context default, or the name of your docker context';
  throw dockerCommandError(
    machine,
    `the docker command uses ${address}, which is not a socket on this machine: ${remedy}`,
  );
}

/** Reads the state of the swarm, and checks that the docker command reaches a manager of the same swarm. */
export async function readDeployTarget(
  { connection, manager, machine, engine, address }: Toolchain,
  { stack, directory }: { readonly stack: string; readonly directory: string },
): Promise<DeployTarget> {
  const { control, call, signal } = connection;
  const isRemote = manager.context !== undefined;
  const [{ nodes }, { services }, { resources }, { networks }, adopted] = await Promise.all([
    control.listNodes({}, call),
    control.listServices({}, call),
    control.listResources({ filters: { kind: DATA_KIND } }, call),
    control.listNetworks({}, call),
    readAdopted(connection, stack),
  ]);
  const { Swarm, Architecture } = await engine
    .json<Info>({ method: 'GET', path: '/info' }, signal)
    .catch((error: unknown) => {
      throw isRemote ? error : wrongEngine(machine, address, 'does not answer');
    });
  // The engine belongs to this swarm if its node id is among the swarm's nodes. The cluster ids are not compared,
  // because the call that returns the swarm's cluster id also returns the join tokens.
  if (!nodes.some(({ id }) => id === Swarm?.NodeID) || Swarm?.Cluster?.ID === undefined) {
    throw wrongEngine(machine, address, `is not a manager of the swarm at ${manager.socket}`);
  }
  const hostnames = new Map(nodes.map(({ id, description }) => [id, description?.hostname ?? id]));
  const records = resources.map(dataRecordIn);
  return {
    directory,
    nodeId: Swarm.NodeID ?? '',
    isRemote,
    architecture: Architecture,
    hostnames,
    nodes,
    services,
    records,
    adopted,
    networkNames: new Set(networks.map(networkName)),
    closedNetworks: new Set(networks.filter(({ spec }) => spec?.attachable !== true).map(networkName)),
  };
}

/**
 * Makes an error about the docker command. Under sudo it adds a hint, because docker then uses root's configuration.
 */
export function dockerCommandError({ environment }: ComposeDeps['machine'], text: string): SwarmError {
  const isRoots = environment['SUDO_USER'] !== undefined && environment['DOCKER_CONFIG'] === undefined;
  const hint = isRoots ? "; under sudo, docker has root's plugins, logins and variables, not yours" : '';
  return new SwarmError(Code.FAILED_PRECONDITION, text + hint);
}

function wrongEngine(machine: ComposeDeps['machine'], address: string, fault: string): SwarmError {
  const remedy = 'set DOCKER_HOST to the socket that this swarmd serves with --engine-api';
  return dockerCommandError(machine, `the docker command uses ${address}, which ${fault}: ${remedy}`);
}

/**
 * Reads the major version from a version text. A text without a number, such as `dev`, counts as the newest version.
 */
function majorOf(version: string): number {
  return Number(/(\d+)\.\d/.exec(version)?.[1] ?? Infinity);
}
