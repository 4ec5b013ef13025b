import { Code, LinkedController, SwarmError } from '../base/index.js';
import type { CallOptions, RpcChannel } from '../rpc/index.js';
import type { SimCluster } from '../sim/cluster.js';
import { CONTROL_SOCKET, type Life, type SimMachine } from '../sim/machine.js';
import { clientOn } from './client-on.js';
import { StackCalls } from './stack-calls.js';
import type { Client } from './types.js';

/**
 * The client of `swarmkit-ts/client` for a simulated cluster, on its virtual time. Its calls take some of that time, so
 * await them through `cluster.wait`, or let a controller run while `cluster.step` advances the time.
 * @param machine the manager to use. By default the leader, and another manager whenever that one has ended.
 * @example const web = await cluster.wait(simulatedClient(cluster).services.get('web'));
 */
export function simulatedClient(cluster: SimCluster, machine?: SimMachine): Client {
  const choose = () => machine ?? cluster.leader ?? cluster.serving[0];
  const deps = { clock: cluster.clock, random: cluster.random.fork(), loadStackCalls: async () => StackCalls };
  return clientOn(new ManagerChannel(cluster, choose), deps);
}

/** The connection to one run of a manager. */
interface Link {
  readonly life: Life;
  readonly channel: RpcChannel;
  readonly ended: AbortSignal;
}

/** A channel to a control socket. It connects again when the manager's process has ended. */
export class ManagerChannel implements RpcChannel {
  readonly #cluster: SimCluster;
  readonly #choose: () => SimMachine | undefined;
  #link: Link | undefined;

  constructor(cluster: SimCluster, choose: () => SimMachine | undefined) {
    this.#cluster = cluster;
    this.#choose = choose;
  }

  readonly unary: RpcChannel['unary'] = async (method, request, options) => {
    using call = this.#begin(options);
    return await call.channel.unary(method, request, call.options);
  };

  readonly clientStream: RpcChannel['clientStream'] = async (method, requests, options) => {
    using call = this.#begin(options);
    return await call.channel.clientStream(method, requests, call.options);
  };

  readonly serverStream: RpcChannel['serverStream'] = (method, request, options) =>
    this.#stream(options, (channel, linked) => channel.serverStream(method, request, linked));

  readonly bidiStream: RpcChannel['bidiStream'] = (method, requests, options) =>
    this.#stream(options, (channel, linked) => channel.bidiStream(method, requests, linked));

  close(): void {
    this.#link?.channel.close();
  }

  async *#stream<T>(
    options: CallOptions,
    open: (channel: RpcChannel, options: CallOptions) => AsyncIterable<T>,
  ): AsyncGenerator<T> {
    using call = this.#begin(options);
    yield* open(call.channel, call.options);
  }

  #begin(options: CallOptions) {
    const { channel, ended } = this.#connect();
    const linked = new LinkedController(options.signal, ended);
    return {
      channel,
      options: { ...options, signal: linked.signal },
      [Symbol.dispose]: () => linked[Symbol.dispose](),
    };
  }

  #connect(): Link {
    // A manager that was demoted runs on without its socket.
    if (this.#link?.ended.aborted === false && this.#link.life.node.control() !== undefined) return this.#link;
    this.close();
    const machine = this.#choose();
    const life = machine?.life;
    if (machine === undefined || life === undefined) throw new SwarmError(Code.UNAVAILABLE, 'no manager runs');
    const end = new AbortController();
    void life.gone.then(() => end.abort(new SwarmError(Code.UNAVAILABLE, `the manager ${machine.name} has ended`)));
    const channel = this.#cluster.network.host(machine.host).dialSocket(CONTROL_SOCKET);
    return (this.#link = { life, channel, ended: end.signal });
  }
}
