import { once } from 'node:events';
import { Agent, request, type IncomingMessage } from 'node:http';
import type { Socket } from 'node:net';
import { text } from 'node:stream/consumers';

import { Control, CONTROL_PATH, NodeRole } from '../../api/index.js';
import {
  argv,
  Code,
  commandLine,
  errorText,
  isSwarmError,
  oneLine,
  readJson,
  SwarmError,
  within,
  type Clock,
} from '../../base/index.js';
import { withContext, type Environment } from '../../features/compose/client/docker-command.js';
import { QUIET_LOGIN, sshUrl, type SshTarget } from '../../features/machines/client/ssh-target.js';
import { createClient, type RpcChannel } from '../../rpc/index.js';
import { engineError } from '../docker-client/index.js';
import { dialTarget } from '../rpc/index.js';
import { contextTarget, dialCommand, DockerRelay } from './docker-relay.js';
import { firstToAnswer } from './first-to-answer.js';
import { OtherManagers, type KnownManager } from './other-managers.js';

/** Shorter than the timeout of a call, so that the error says where it hangs. */
const DIAL_TIMEOUT_MS = 25_000;
/** How long a command that has done its work waits for the list of managers. */
const REMEMBER_TIMEOUT_MS = 2_000;

/** The user has not named these machines, so ssh must know their keys already, whatever its configuration says. */
const KNOWN_HOSTS_ONLY = ['StrictHostKeyChecking=yes', 'BatchMode=yes'];

export interface ContextChannel extends RpcChannel {
  /** Notes the swarm's managers on this computer, if the channel is connected. */
  readonly rememberManagers?: (signal: AbortSignal) => Promise<void>;
}

/** A way to a manager. `other` is absent for the context's own. */
interface Way {
  readonly relay: DockerRelay;
  readonly other?: KnownManager;
}

/**
 * A channel to the manager behind a docker context, or to another one of its swarm if that does not answer. It connects
 * at the first call, and again after a loss.
 */
export function dialContext(
  name: string,
  environment: Environment,
  clock: Clock,
  onNote: (text: string) => void,
): ContextChannel {
  const variables = withContext(environment, name);
  let memory: OtherManagers | undefined;
  let own: SshTarget | undefined;
  /** The one that has answered last comes first. */
  let ways: readonly Way[] = [];
  let socket: Socket | undefined;
  const findWays = async (signal: AbortSignal): Promise<readonly Way[]> => {
    own = await contextTarget(variables, signal);
    memory = own && new OtherManagers(name, own, environment);
    const others = (await memory?.read()) ?? [];
    signal.throwIfAborted();
    return [
      { relay: new DockerRelay(variables, dialCommand(own)) },
      ...others.map((other) => ({
        relay: new DockerRelay(variables, dialCommand(other.target, KNOWN_HOSTS_ONLY)),
        other,
      })),
    ];
  };
  const connect = async (_clock: Clock, signal: AbortSignal): Promise<Socket> => {
    if (ways.length === 0) ways = await findWays(signal);
    const attempts = ways.map((way) => async (inner: AbortSignal) => {
      way.relay.problem = undefined;
      return { way, opened: await within(clock, DIAL_TIMEOUT_MS, inner, (timed) => open(way, timed)) };
    });
    const { way, opened } = await firstToAnswer(clock, attempts, (late) => late.opened.destroy(), signal).catch(
      (error: unknown) => {
        throw error instanceof AggregateError ? failureOfAll(name, ways, error.errors) : error;
      },
    );
    if (way !== ways[0] && way.other !== undefined) onNote(switchNote(name, ways[0]?.other?.target ?? own, way.other));
    ways = [way, ...ways.filter((one) => one !== way)];
    return (socket = opened);
  };
  const channel = dialTarget({ addr: `context ${name}`, scheme: 'http', authority: 'localhost', connect }, { clock });
  const close = channel.close.bind(channel);
  channel.close = () => {
    close();
    for (const { relay } of ways) relay[Symbol.dispose]();
  };
  const rememberManagers = async (signal: AbortSignal): Promise<void> => {
    if (memory === undefined || socket?.destroyed !== false) return;
    const request = { filters: { roles: [NodeRole.MANAGER] } };
    const { nodes } = await createClient(Control, channel).listNodes(request, {
      signal,
      timeoutMs: REMEMBER_TIMEOUT_MS,
    });
    await memory.write(nodes);
  };
  return Object.assign(channel, { rememberManagers });
}

function switchNote(name: string, silent: SshTarget | undefined, { target }: KnownManager): string {
  const update = commandLine(argv`docker context update ${name} --docker ${`host=${sshUrl(target)}`}`);
  return `context ${name}: ${silent?.host} did not answer as a manager in time, so the manager ${target.host} is used. If ${silent?.host} is permanently lost, run: ${update}`;
}

/** A remembered machine may belong to another swarm by now, so it must first tell which node it is. */
async function open({ relay: { path: socketPath }, other }: Way, signal: AbortSignal): Promise<Socket> {
  if (other === undefined) return upgrade(socketPath, false, signal);
  const agent = new Agent({ keepAlive: true, maxSockets: 1 });
  try {
    const asked = request({ socketPath, path: '/info', headers: { Host: 'docker' }, agent, signal }).end();
    const [response] = (await once(asked, 'response')) as [IncomingMessage];
    const info = readJson(await text(response)) as { readonly Swarm?: { readonly NodeID?: string } } | undefined;
    if (info?.Swarm?.NodeID !== other.id) throw new SwarmError(Code.UNAVAILABLE, 'it is no longer the same node');
    return await upgrade(socketPath, agent, signal);
  } finally {
    agent.destroy();
  }
}

function upgrade(socketPath: string, agent: Agent | false, signal: AbortSignal): Promise<Socket> {
  const { promise, resolve, reject } = Promise.withResolvers<Socket>();
  const headers = { Host: 'docker', Connection: 'Upgrade', Upgrade: 'tcp', 'Content-Length': 0 };
  request({ socketPath, method: 'POST', path: CONTROL_PATH, headers, agent, signal })
    .on('upgrade', (_response, socket, head) => {
      if (head.length > 0) socket.unshift(head);
      resolve(socket);
    })
    .on('response', (response: IncomingMessage) => {
      text(response).then((body) => reject(engineError(response.statusCode ?? 0, body)), reject);
    })
    .on('error', reject)
    .end();
  return promise;
}

/** The failure of the context's own manager, and a few words about each other one. */
function failureOfAll(name: string, ways: readonly Way[], errors: readonly unknown[]): SwarmError {
  const at = ways.findIndex(({ other }) => other === undefined);
  const failure = dialFailure(name, errors[at], ways[at]?.relay.problem);
  const others = ways.flatMap(({ other, relay }, index) =>
    other === undefined ? [] : `${other.target.host} (${relay.problem || errorText(errors[index])})`,
  );
  if (others.length === 0) return failure;
  const message = `${failure.message}. The other managers fail too: ${others.join(', ')}`;
  return new SwarmError(failure.code, message, { cause: failure.cause, details: failure.details });
}

/** @param problem what the docker command has said. */
function dialFailure(name: string, error: unknown, problem: string | undefined): SwarmError {
  const failure = (code: Code, reason: string): SwarmError =>
    new SwarmError(code, `context ${name}: ${reason}`, { cause: error, details: { connection: 'not made' } });
  if (isSwarmError(error, Code.NOT_FOUND)) {
    const remedy = 'choose a manager that runs swarmd';
    return failure(Code.FAILED_PRECONDITION, `stock Docker answers there: ${remedy}`);
  }
  if (isSwarmError(error, Code.PERMISSION_DENIED)) return failure(error.code, error.message);
  const update = `docker context update ${name} --docker host=ssh://USER@HOST`;
  if (isSwarmError(error, Code.DEADLINE_EXCEEDED)) {
    const remedy = `if its manager is down, choose another: ${update}`;
    return failure(Code.UNAVAILABLE, `${error.message}; ${remedy}`);
  }
  if (isSwarmError(error)) return failure(Code.UNAVAILABLE, error.message);
  const { rawPacket } = error as { readonly rawPacket?: Buffer };
  if (rawPacket !== undefined) {
    const stray = JSON.stringify(oneLine(rawPacket.toString('utf8', 0, 60).split('\n')[0] ?? ''));
    return failure(Code.FAILED_PRECONDITION, `the login prints ${stray}, which docker cannot handle: ${QUIET_LOGIN}`);
  }
  const closed = `the connection was closed (${errorText(error)}): only managers serve users, each with its certificate`;
  const moved = problem?.includes('No route to host') ? `; if it has a new address: ${update}` : '';
  return failure(Code.UNAVAILABLE, `${problem || closed}; docker --context ${name} version must work first${moved}`);
}
