import type { DescMethod } from '@bufbuild/protobuf';

import { Deployments } from '../../../src/api/index.js';
import { Code, sleep, SwarmError } from '../../../src/base/index.js';
import type { CallOptions, RpcChannel } from '../../../src/rpc/index.js';
import type { Dice } from '../mistakes/dice.js';
import type { Swarm } from '../mistakes/swarm.js';

const LOST_SHARE = 0.1;

/** A client's connection to one manager. Calls about deployments take time, and some lose their answer. */
export function lineTo(swarm: Swarm, dice: Dice, user: string): RpcChannel {
  const seat = dice.between(0, 2);
  const travel = async <T>(method: DescMethod, { signal }: CallOptions, call: () => Promise<T>): Promise<T> => {
    if (method.parent !== Deployments) return call();
    await sleep(swarm.clock, dice.between(1, 300), signal);
    const answer = await call();
    await sleep(swarm.clock, dice.between(1, 300), signal);
    if (dice.chance(LOST_SHARE)) throw new SwarmError(Code.UNAVAILABLE, 'the answer was lost');
    return answer;
  };
  // As the manager that has admitted the user does.
  const named = <T extends object>(method: DescMethod, request: T): T =>
    method.parent === Deployments ? { ...request, user } : request;
  async function* allNamed<T extends object>(method: DescMethod, requests: AsyncIterable<T>): AsyncGenerator<T> {
    for await (const request of requests) yield named(method, request);
  }
  return {
    unary: (method, request, options) =>
      travel(method, options, () => swarm.channel(seat).unary(method, named(method, request), options)),
    clientStream: (method, requests, options) =>
      travel(method, options, () => swarm.channel(seat).clientStream(method, allNamed(method, requests), options)),
    serverStream: (...call) => swarm.channel(seat).serverStream(...call),
    bidiStream: (...call) => swarm.channel(seat).bidiStream(...call),
    close: () => undefined,
  };
}
