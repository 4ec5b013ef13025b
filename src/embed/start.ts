import { resolve } from 'node:path';

import {
  aborted,
  canceled,
  Code,
  errorText,
  isSwarmError,
  joinHostPort,
  LinkedController,
  makeDurableDirectory,
  orAborted,
  splitHostPort,
  SwarmError,
  toSwarmError,
} from '../base/index.js';
import { ClientError, type Client } from '../client/types.js';
import { engineTls } from '../daemon/engine-access.js';
import { createLocalNode, type CurrentNode } from '../daemon/local-node.js';
import { createWorld } from '../daemon/world.js';
import { NodeDisk, SystemClock } from '../platform/index.js';
import { customExecutor } from './custom-executor.js';
import { enterSwarm, type Start } from './enter-swarm.js';
import { leaveSwarm } from './leave.js';
import { loggerOn } from './logger.js';
import { checkNodeOptions, controlSocketOf, settingsOf } from './options.js';
import { ownClient } from './own-client.js';
import { noManager, ownManagerChannel } from './own-manager.js';
import { takeSeat } from './peers/seat.js';
import type { EmbeddedNode, Invitation, NodeOptions } from './types.js';

/** Only the owner may read a node's state. */
const DIRECTORY_MODE = 0o700;

export async function start(options: NodeOptions): Promise<EmbeddedNode> {
  try {
    checkNodeOptions(options);
  } catch (error) {
    throw publicError(error);
  }
  options.signal?.throwIfAborted();
  return startChecked(options).catch((error: unknown) => {
    options.signal?.throwIfAborted();
    throw publicError(error);
  });
}

async function startChecked(options: NodeOptions): Promise<EmbeddedNode> {
  const life = new LinkedController();
  const entered = Promise.withResolvers<Start>();
  const failed = Promise.withResolvers<ClientError>();
  let client: Client | undefined;
  let closing: Promise<void> | undefined;
  const close = (): Promise<void> =>
    (closing ??= (async () => {
      // The client needs the manager to give up its leases.
      await client?.close();
      life.abort(closed());
      await ended;
    })());
  const onAbort = (): void => void close();
  options.signal?.addEventListener('abort', onAbort, { once: true });
  const ended = run(options, entered.resolve, life.signal)
    .catch((error: unknown) => {
      entered.reject(error);
      if (life.signal.aborted) return;
      loggerOn(options.logger).error({ error: errorText(error) }, 'the node has ended');
      failed.resolve(publicError(error));
    })
    .finally(() => {
      life.abort(closed());
      options.signal?.removeEventListener('abort', onAbort);
    });
  const parts = await entered.promise;
  onFailure(parts, failed.resolve);
  const node = embeddedNode(parts, { close, failed: failed.promise }, life.signal);
  client = node.client;
  return node;
}

/** Reports each error of the node, for as long as that exists. */
function onFailure({ local, current }: Start, report: (error: ClientError) => void): void {
  const check = (): void => {
    const { state, error } = local.status();
    if (state !== 'error' && state !== 'locked') return;
    const removal = 'this node was removed from its swarm: start it with join or peers to join again, or call leave';
    report(new ClientError('refused', current.node?.isRemoved === true ? removal : error));
  };
  local.subscribe(check);
  check();
}

/** Runs the node until the signal aborts, and rejects once all of it has ended. */
async function run(options: NodeOptions, onEntered: (parts: Start) => void, signal: AbortSignal): Promise<void> {
  const settings = settingsOf(options);
  const disk = new NodeDisk();
  await using _lock = await lockState(settings.stateDir, disk);
  const { executor } = options;
  const hasRemoteEngine = settings.engineAddr.startsWith('tcp://');
  const log = loggerOn(options.logger);
  // The components know a stop by its reason, so they do not get the caller's.
  const running = new AbortController();
  const stop = (): void => running.abort(canceled('the node'));
  void aborted(signal).then(stop);
  await using seat = await takeSeat(options, { disk, clock: new SystemClock(), log }, running.signal);
  const own = await createWorld(settings, {
    log,
    declineEncryption: 'pass encrypt: false',
    engineTls: hasRemoteEngine ? await engineTls({}, { disk, environment: process.env }) : undefined,
    createExecutor: typeof executor === 'object' ? customExecutor(executor) : undefined,
  });
  const network = seat === undefined ? own.deps.network : { ...own.deps.network, listen: seat.listen };
  const world = { ...own, deps: { ...own.deps, network } };
  const current: CurrentNode = { node: undefined };
  const local = createLocalNode(settings, controlSocketOf(options), world, current);
  const parts = { options, settings, world, local, current, seat };
  let entering: Promise<void> | undefined;
  const startNode = async (): Promise<void> => {
    entering = enterSwarm(parts, running.signal);
    await orAborted(entering, running.signal);
    onEntered(parts);
  };
  try {
    if (options.dockerSocket === undefined) await startNode().then(() => local.followAddressChanges(running.signal));
    else await serveDocker(parts, options.dockerSocket, startNode, running.signal);
  } finally {
    stop();
    await local.stop();
    await entering?.catch(() => undefined);
    await world.close();
  }
}

/** Taken before anything reads the state: a start that fails erases what it takes for its own remains. */
async function lockState(stateDir: string, disk: NodeDisk): Promise<AsyncDisposable> {
  try {
    await makeDurableDirectory(disk, stateDir, DIRECTORY_MODE);
    const lock = await disk.lock(stateDir);
    return { [Symbol.asyncDispose]: () => lock.release() };
  } catch (error) {
    throw new SwarmError(toSwarmError(error).code, `stateDir: ${errorText(error)}`, { cause: error });
  }
}

async function serveDocker(
  parts: Start,
  path: string,
  startNode: () => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { settings, world, local: node, current } = parts;
  // Import on demand: most programs do not ask for it.
  const { runEngine } = await import('../daemon/engine.js');
  const url = `unix://${resolve(path)}`;
  await runEngine(settings, { url, urlName: 'dockerSocket', node, current, startNode }, world, signal);
}

function embeddedNode(
  parts: Start,
  { close, failed }: Pick<EmbeddedNode, 'close' | 'failed'>,
  life: AbortSignal,
): EmbeddedNode {
  const { options, world, local, current } = parts;
  const { clock, log } = world.deps;
  const controlSocket = controlSocketOf(options);
  const channel = ownManagerChannel(() => current.node);
  const onNote = (text: string): void => log.info({ text }, 'a note of the client');
  const client = ownClient(channel, { clock, signal: life, socket: controlSocket, onNote });
  return {
    get id() {
      return current.node?.view().nodeId ?? '';
    },
    get role() {
      return current.node?.view().role === 'swarm-manager' ? 'manager' : 'worker';
    },
    get status() {
      const { state, error } = local.status();
      return { state, error };
    },
    failed,
    controlSocket,
    client,
    invite: (role = 'worker') => invitation(parts, role),
    close,
    leave: ({ force = false } = {}) =>
      leaveSwarm({ local, current, clock, client, close }, force, life).catch((error: unknown) => {
        throw publicError(error);
      }),
    [Symbol.asyncDispose]: close,
  };
}

function invitation({ local, current: { node } }: Start, role: unknown): Invitation {
  if (role !== 'worker' && role !== 'manager')
    throw new ClientError('refused', "invite: role must be 'worker' or 'manager'");
  const token = node?.cluster()?.rootCa?.joinTokens?.[role];
  if (node === undefined || token === undefined) throw publicError(noManager(node));
  const { host, port } = splitHostPort(node.view().advertiseAddr);
  return { address: joinHostPort(local.status().nodeAddr || host, port), token };
}

/** What the calls of the node's client then throw. */
function closed(): ClientError {
  return new ClientError('refused', 'the node is closed');
}

function publicError(error: unknown): ClientError {
  if (error instanceof ClientError) return error;
  const code = isSwarmError(error, Code.UNAVAILABLE) ? 'unreachable' : 'refused';
  return Object.assign(new ClientError(code, errorText(error)), { cause: error });
}
