import type { DescMethod, DescService } from '@bufbuild/protobuf';

import { saysCopy } from '../../../src/agent/copy-mark.js';
import { ABILITY_LABEL_PREFIX, Dispatcher, type SessionRequest } from '../../../src/api/index.js';
import { Code, errorText, SwarmError } from '../../../src/base/index.js';
import { Node } from '../../../src/node/index.js';
import * as managerCode from '../../../src/node/manager-code.js';
import { LocalChannel, type BoundService, type RpcChannel, type RpcNetwork } from '../../../src/rpc/index.js';
import type { Program } from '../../../src/sim/machine.js';

/**
 * A node that looks like stock Docker from outside: it serves and makes only SwarmKit's calls, announces no abilities,
 * keeps no history and sends no alerts. As a leader it still acts on our labels. `test/e2e/stock` runs the real one.
 */
export const STOCK: Program = (options, { history: _history, poster: _poster, ...deps }) =>
  new Node(options, {
    ...deps,
    network: stockNetwork(deps.network),
    loadManager: async () => ({ ...managerCode, Manager: StockManager }),
  });

/** The node's agent reaches its own manager without the network. */
class StockManager extends managerCode.Manager {
  override get serving() {
    const serving = super.serving;
    return serving && { ...serving, connect: () => stockChannel(serving.connect()) };
  }
}

const isSwarmKits = ({ typeName }: DescService): boolean => typeName.startsWith('docker.swarmkit.');

function stockNetwork(network: RpcNetwork): RpcNetwork {
  const served = (services: readonly BoundService[]) => services.filter(({ service }) => isSwarmKits(service));
  return {
    dial: (addr, credentials) => stockChannel(network.dial(addr, credentials)),
    dialSocket: (path) => stockChannel(network.dialSocket(path)),
    listen: (addr, options) => network.listen(addr, { ...options, services: served(options.services) }),
    listenSocket: (path, services, ...rest) => network.listenSocket(path, served(services), ...rest),
  };
}

function stockChannel(channel: RpcChannel): RpcChannel {
  const nobody = new LocalChannel([], () => undefined);
  const of = ({ parent }: DescMethod): RpcChannel => (isSwarmKits(parent) ? channel : nobody);
  return {
    unary: (method, ...rest) => of(method).unary(method, ...rest),
    serverStream: (method, request, options) => {
      const isSession = (method as DescMethod) === Dispatcher.method.session;
      const sent = isSession ? { ...request, ...withoutAbilities(request as SessionRequest) } : request;
      const replies = of(method).serverStream(method, sent, options);
      return isSession ? neverCopy(replies) : replies;
    },
    clientStream: (method, ...rest) => of(method).clientStream(method, ...rest),
    bidiStream: (method, ...rest) => of(method).bidiStream(method, ...rest),
    close: () => channel.close(),
  };
}

/** A stock agent does not understand that it is refused as a copy, and tries again. */
async function* neverCopy<T>(replies: AsyncIterable<T>): AsyncGenerator<T, void, undefined> {
  try {
    yield* replies;
  } catch (error) {
    throw saysCopy(error) ? new SwarmError(Code.UNKNOWN, errorText(error)) : error;
  }
}

function withoutAbilities(request: SessionRequest): SessionRequest {
  const { description } = request;
  if (description?.engine === undefined) return request;
  const labels = Object.entries(description.engine.labels).filter(([name]) => !name.startsWith(ABILITY_LABEL_PREFIX));
  const engine = { ...description.engine, labels: Object.fromEntries(labels) };
  return { ...request, description: { ...description, engine } };
}
