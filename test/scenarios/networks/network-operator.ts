import type { MessageInitShape } from '@bufbuild/protobuf';

import type { Control, EndpointSpecSchema, TaskSpecSchema } from '../../../src/api/index.js';
import { Code, errorText, isSwarmError, NEVER, randomInt } from '../../../src/base/index.js';
import type { RpcClient } from '../../../src/rpc/index.js';
import type { SeededRandom } from '../../../src/sim/random.js';

const CALL = { signal: NEVER };

const NETWORKS_MAX = 4;

/** Creates and removes networks, and chooses networks and published ports for services. */
export class NetworkOperator {
  readonly #random: SeededRandom;
  #ids: readonly string[] = [];
  #created = 0;

  constructor(random: SeededRandom) {
    this.#random = random;
  }

  async change(control: RpcClient<typeof Control>): Promise<void> {
    const id = this.#ids[randomInt(this.#random, NETWORKS_MAX)];
    if (id === undefined) {
      const name = `network-${++this.#created}`;
      const { network } = await control.createNetwork({ spec: { annotations: { name }, attachable: true } }, CALL);
      if (network !== undefined) this.#ids = [...this.#ids, network.id];
      return;
    }
    this.#ids = this.#ids.filter((each) => each !== id);
    try {
      await control.removeNetwork({ networkId: id }, CALL);
    } catch (error) {
      if (isSwarmError(error, Code.FAILED_PRECONDITION)) this.#ids = [...this.#ids, id];
      throw error;
    }
  }

  /** Whether a call failed because its network was removed at the same time. */
  isOvertaken(error: unknown): boolean {
    const [, id] = /^network (\S+) not found$/.exec(errorText(error)) ?? [];
    return id !== undefined && !this.#ids.includes(id);
  }

  /** Up to two networks. */
  networks(): MessageInitShape<typeof TaskSpecSchema>['networks'] & object {
    const first = randomInt(this.#random, NETWORKS_MAX);
    return this.#ids.slice(first, first + 2).map((target) => ({ target }));
  }

  /** Published ports. The managers choose their numbers. */
  endpoint(): MessageInitShape<typeof EndpointSpecSchema> {
    const count = randomInt(this.#random, 3);
    return { ports: Array.from({ length: count }, (_, at) => ({ targetPort: 80 + at })) };
  }
}
