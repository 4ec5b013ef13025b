import type { Clock } from '../base/index.js';
import { authorizationView, type SecurityConfig } from '../ca/index.js';
import { LocalChannel, type RpcChannel, type RpcNetwork, type RpcServer } from '../rpc/index.js';
import type { Store } from '../store/index.js';
import type { ManagerServices } from './manager-services.js';

export interface ListenersOptions {
  readonly listenAddr: string;
  readonly controlSocket: string;
}

export interface ListenersDeps {
  readonly network: RpcNetwork;
  readonly clock: Clock;
  readonly security: SecurityConfig;
  readonly store: Store;
}

/** A manager's listeners, and the in-process channels to it. */
export class Listeners implements AsyncDisposable {
  readonly #services: ManagerServices;
  readonly #deps: ListenersDeps;
  readonly #servers: RpcServer[] = [];
  readonly #channels = new Set<LocalChannel>();
  /** In-process channel whose calls act as this manager's own node. */
  readonly channel: RpcChannel;
  #remote: RpcServer | undefined;
  /** Closes connections when the root CA changes, so that peers are verified against the new one. */
  readonly #rootChanges: Disposable;
  #closed = false;

  private constructor(services: ManagerServices, deps: ListenersDeps) {
    this.#services = services;
    this.#deps = deps;
    this.channel = this.connect();
    this.#rootChanges = deps.security.subscribeRoot(() => this.closeConnections());
  }

  /** Listens on the control socket and the remote address; FailedPrecondition when one of them is taken. */
  static async open(options: ListenersOptions, services: ManagerServices, deps: ListenersDeps): Promise<Listeners> {
    const listeners = new Listeners(services, deps);
    try {
      await listeners.#listen(options);
      return listeners;
    } catch (error) {
      await listeners.close();
      throw error;
    }
  }

  /** Address that the remote API is bound to. */
  get listenAddr(): string {
    return this.#remote?.addr ?? '';
  }

  /** Opens another channel, which the caller closes. */
  connect(): RpcChannel {
    const { security, clock } = this.#deps;
    const channel = new LocalChannel(this.#services.local, () => security.peer, { clock });
    if (this.#closed) channel.close();
    this.#channels.add(channel);
    const close = channel.close.bind(channel);
    return {
      unary: channel.unary.bind(channel),
      serverStream: channel.serverStream.bind(channel),
      clientStream: channel.clientStream.bind(channel),
      bidiStream: channel.bidiStream.bind(channel),
      close: () => {
        this.#channels.delete(channel);
        close();
      },
    };
  }

  /** Closes remote connections, so that peers reconnect and are verified again. */
  closeConnections(): void {
    this.#remote?.closeConnections();
  }

  /** Ends every call and stops listening. */
  async close(): Promise<void> {
    this.#closed = true;
    this.#rootChanges[Symbol.dispose]();
    for (const channel of this.#channels) channel.close();
    this.#channels.clear();
    await Promise.all(this.#servers.splice(0).map((server) => server.close()));
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  async #listen({ listenAddr, controlSocket }: ListenersOptions): Promise<void> {
    const { network, security, store } = this.#deps;
    const { socket } = this.#services;
    this.#servers.push(await network.listenSocket(controlSocket, socket, () => security.peer, security));
    const authorization = authorizationView(store, security.peer.clusterId);
    const tls = { identity: security, authorization };
    this.#remote = await network.listen(listenAddr, { services: this.#services.remote, tls });
    this.#servers.push(this.#remote);
  }
}
