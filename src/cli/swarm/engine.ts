import { Code, errorText, isSwarmError, joinHostPort } from '../../base/index.js';
import { DockerClient, type EngineTls } from '../../platform/index.js';
import { renderTable } from '../swarmctl/render/table.js';
import { FatalError } from './flags.js';
import { listenAddress } from './listen-address.js';
import { readTls, type TlsFlags } from './manage-options.js';
import type { SwarmWorld } from './world.js';

/** Actions of `swarm engine`. */
export type EngineAction = 'ls' | 'pause' | 'drain' | 'activate';

/** Flags of `swarm engine`. */
export interface EngineFlags extends TlsFlags {
  readonly host?: string;
}

/** The API of a manager. */
export type ManagerApi = Pick<DockerClient, 'json' | 'close'>;

/** An engine as the manager lists it. */
interface ListedEngine {
  readonly Name: string;
  readonly Addr: string;
  readonly State: string;
  readonly InService: boolean;
  readonly Containers: number;
  readonly Error?: string;
}

interface Drained {
  readonly Moved: readonly string[];
  readonly Stayed: readonly { readonly Name: string; readonly Reason: string }[];
}

const DEFAULT_HOST = 'tcp://127.0.0.1:2375';
const COLUMNS = ['NAME', 'ADDRESS', 'STATE', 'AVAILABILITY', 'CONTAINERS', 'ERROR'];

/** Performs an action on an engine through a manager, and prints the result. */
export async function commandEngine(
  action: EngineAction,
  engine: string,
  flags: EngineFlags,
  world: SwarmWorld,
  connect: (address: string, tls: EngineTls | undefined) => ManagerApi = (address, tls) =>
    new DockerClient(address, tls),
): Promise<void> {
  const address = managerAddress(flags.host ?? setting(world.environment, 'DOCKER_HOST') ?? DEFAULT_HOST);
  const manager = connect(address, await readTls(withEnvironment(flags, world.environment), world.disk));
  try {
    if (action === 'ls') {
      const engines = await manager.json<readonly ListedEngine[]>({ method: 'GET', path: '/engines' }, world.signal);
      world.write(engineTable(engines));
      return;
    }
    const path = `/engines/${encodeURIComponent(engine)}/${action}`;
    const drained = await manager.json<Drained | undefined>({ method: 'POST', path }, world.signal);
    world.write(drained === undefined ? `${engine}\n` : drainText(engine, drained));
  } catch (error) {
    throw explained(error, address);
  } finally {
    manager.close();
  }
}

function engineTable(engines: readonly ListedEngine[]): string {
  const rows = engines.map(({ Name, Addr, State, InService, Containers, Error: error = '' }) => [
    Name === '' ? '(unknown)' : Name,
    Addr,
    State,
    InService ? 'active' : 'paused',
    String(Containers),
    error,
  ]);
  return renderTable(
    COLUMNS.map((title) => ({ title, weight: 1 })),
    rows,
    undefined,
  );
}

function drainText(engine: string, { Moved, Stayed }: Drained): string {
  return [
    ...Moved.map((name) => `${name}: moved`),
    ...Stayed.map(({ Name, Reason }) => `${Name}: still on ${engine}: ${Reason.replaceAll(/\s*\n/g, ' ')}`),
    `${engine}: paused, ${Moved.length} moved, ${Stayed.length} stayed`,
    '',
  ].join('\n');
}

/** Accepts the same addresses as the docker CLI and `swarm manage`: `:2375` is this machine. */
function managerAddress(text: string): string {
  const address = listenAddress(text);
  if (address.kind === 'unix') return `unix://${address.path}`;
  if (address.kind !== 'tcp') throw new FatalError(`--host ${text}: write tcp://HOST:PORT or unix:///path`);
  const host = address.host === '' ? '127.0.0.1' : address.host;
  return `tcp://${joinHostPort(host, address.port)}`;
}

/** Adds the docker CLI's environment variables, so that both programs reach the same manager. */
function withEnvironment(flags: TlsFlags, environment: SwarmWorld['environment']): TlsFlags {
  const isVerified = flags.tlsverify ?? setting(environment, 'DOCKER_TLS_VERIFY') !== undefined;
  if (!isVerified && flags.tls !== true) return flags;
  const directory = setting(environment, 'DOCKER_CERT_PATH') ?? `${environment['HOME'] ?? '.'}/.docker`;
  const files = { tlscacert: `${directory}/ca.pem`, tlscert: `${directory}/cert.pem`, tlskey: `${directory}/key.pem` };
  return { ...files, ...flags, tlsverify: isVerified };
}

/** An empty variable counts as unset. */
function setting(environment: SwarmWorld['environment'], name: string): string | undefined {
  return environment[name] === '' ? undefined : environment[name];
}

function explained(error: unknown, address: string): unknown {
  if (isSwarmError(error, Code.UNAVAILABLE)) {
    const reason = errorText(error.cause ?? error);
    return new FatalError(`cannot reach a manager at ${address}: ${reason}. Name another one with --host`);
  }
  if (isSwarmError(error, Code.NOT_FOUND) && error.message.endsWith('page not found')) {
    return new FatalError(`the server at ${address} is not a classic Swarm manager. Name one with --host`);
  }
  return error;
}
