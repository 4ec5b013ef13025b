import { once } from 'node:events';
import { connect, createServer, type Server, type Socket } from 'node:net';

import { isInMesh, NodeStatus_State, type Node } from '../../api/index.js';
import {
  canceled,
  errorText,
  randomInt,
  splitHostPort,
  WakeUp,
  type Component,
  type Logger,
  type Random,
} from '../../base/index.js';
import { GOSSIP_PORT } from '../../gossip/port.js';
import type { SwarmNode } from '../../node/index.js';
import { by } from '../../store/index.js';

/** Maximum number of parallel connections. Each carries one exchange of state and takes well below a second. */
const CONNECTIONS_MAX = 64;

/** Timeout for an engine's answer and for idle connections. Source: memberlist waits 10 s. */
const SILENCE_MAX_MS = 10_000;

/** Number of engines to try for one connection. */
const DIAL_TRIES_MAX = 3;

export interface GossipRelayOptions {
  /** The port here and at the engines. Default: 7946. */
  readonly port?: number;
}

export interface GossipRelayDeps {
  /** The node whose manager the engines connect to. */
  readonly node: Pick<SwarmNode, 'view' | 'subscribe' | 'store'>;
  readonly random: Random;
  readonly log: Logger;
}

/**
 * Lets stock engines find each other. They connect to the gossip port of their managers, where stock managers run an
 * engine. Our managers have none, so this relay forwards each connection unread to the engine of another ready node. A
 * single exchange is enough for an engine to learn about all others.
 */
export class GossipRelay implements Component {
  readonly #port: number;
  readonly #sockets = new Set<Socket>();

  constructor(
    options: GossipRelayOptions,
    private readonly deps: GossipRelayDeps,
  ) {
    this.#port = options.port ?? GOSSIP_PORT;
  }

  /**
   * Relays while the node is a manager, until the signal aborts. Never rejects, because everything else works without
   * it.
   */
  async run(signal: AbortSignal): Promise<void> {
    const changed = new WakeUp();
    using _subscription = this.deps.node.subscribe(() => changed.notify());
    let host: string | undefined;
    let server: Server | undefined;
    while (!signal.aborted) {
      const wanted = this.#host();
      if (wanted !== host) {
        await this.#close(server);
        host = wanted;
        server = wanted === undefined ? undefined : await this.#listen(wanted);
      }
      await changed.wait(signal).catch(() => undefined);
    }
    await this.#close(server);
  }

  /** This manager's host for the engines; undefined while the node is not a manager. */
  #host(): string | undefined {
    if (this.deps.node.store() === undefined) return undefined;
    const { host } = splitHostPort(this.deps.node.view().advertiseAddr);
    return host === '' ? undefined : host;
  }

  async #listen(host: string): Promise<Server | undefined> {
    const server = createServer({ allowHalfOpen: true, pauseOnConnect: true }, (caller) => void this.#relay(caller));
    server.maxConnections = CONNECTIONS_MAX;
    try {
      server.listen({ host, port: this.#port });
      await once(server, 'listening');
      return server;
    } catch (error) {
      // An engine of this machine uses the port, or the address belongs to another machine.
      const at = `${host}:${this.#port}`;
      this.deps.log.info(
        { 'listen.addr': at, err: errorText(error) },
        'cannot listen for the gossip of stock engines: they do not find each other through this manager',
      );
      return undefined;
    }
  }

  async #relay(caller: Socket): Promise<void> {
    this.#sockets.add(caller);
    caller.on('error', () => undefined).on('close', () => this.#sockets.delete(caller));
    const engine = await this.#dial(plainAddress(caller.remoteAddress ?? ''));
    if (engine === undefined || caller.destroyed) {
      engine?.destroy();
      caller.destroy();
      return;
    }
    for (const [socket, other] of [
      [caller, engine],
      [engine, caller],
    ] as const) {
      socket.setTimeout(SILENCE_MAX_MS, () => socket.destroy());
      socket.on('close', () => other.destroy());
      socket.pipe(other);
    }
    caller.resume();
  }

  /** Connects to a random engine. Undefined when none of those tried answers. */
  async #dial(caller: string): Promise<Socket | undefined> {
    const targets = [...this.#targets(caller)];
    for (let tries = 0; tries < DIAL_TRIES_MAX && targets.length > 0; tries++) {
      const [host] = targets.splice(randomInt(this.deps.random, targets.length), 1);
      const engine = connect({ host: host as string, port: this.#port, allowHalfOpen: true });
      this.#sockets.add(engine);
      engine.on('error', () => undefined).on('close', () => this.#sockets.delete(engine));
      engine.setTimeout(SILENCE_MAX_MS, () => engine.destroy());
      try {
        await Promise.race([
          once(engine, 'connect'),
          once(engine, 'close').then(() => Promise.reject(new Error('closed'))),
        ]);
        return engine;
      } catch {
        engine.destroy();
      }
    }
    return undefined;
  }

  /** Addresses of the engines in the gossip, without the caller's. */
  #targets(caller: string): readonly string[] {
    const nodes = this.deps.node.store()?.view((tx) => tx.find('node', by.all())) ?? [];
    return nodes.filter(gossips).flatMap(({ status }) => {
      const addr = status?.addr ?? '';
      return addr === '' || addr === caller ? [] : [addr];
    });
  }

  async #close(server: Server | undefined): Promise<void> {
    if (server === undefined) return;
    const closed = once(server, 'close');
    server.close();
    for (const socket of this.#sockets) socket.destroy(canceled('the relay'));
    await closed;
  }
}

/** Whether the node runs a stock engine that is ready for overlay networks. */
function gossips(node: Node): boolean {
  return node.status?.state === NodeStatus_State.READY && isInMesh(node);
}

/** Converts an IPv4-mapped IPv6 address, as dual-stack sockets report it, to plain IPv4. */
function plainAddress(text: string): string {
  return text.replace(/^::ffff:/, '');
}
