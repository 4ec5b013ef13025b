import { describe } from 'vitest';

import { testNetworkMachine, GATEWAY_BRIDGE } from '../../test/support/networks/network-machine-suite.js';
import type { Clock } from '../base/index.js';
import { macOf } from '../overlay/index.js';
import { SimClock } from './clock.js';
import { SimKernel } from './kernel.js';
import { SimNetworkMachine } from './network-machine.js';
import { SimPackets } from './packets.js';
import { SeededRandom } from './random.js';

describe('the simulated machine', () => {
  testNetworkMachine(() => {
    const [kernel, timers] = [new SimKernel(GATEWAY_BRIDGE.gateway), new SimClock()];
    const clock: Clock = { nowMs: () => 0, monotonicMs: () => 0, setTimer: (_ms, run) => timers.setTimer(0, run) };
    return {
      open: () => new SimNetworkMachine(kernel, { clock, random: new SeededRandom(1) }),
      addContainer: () => ({ sandbox: kernel.addSandbox('/netns/one').path }),
      removeContainer: ({ sandbox }) => kernel.removeSandbox(sandbox),
      plug: ({ sandbox }, network, cable, address) =>
        kernel.plug({ sandbox: kernel.addSandbox(sandbox), network, cable, address, mac: macOf(address) }),
      setLinkMtu: (mtu) => void (kernel.linkMtu = mtu),
      flushRules: (place) => kernel.flush(place),
      lookUp: ({ sandbox }, name) => new SimPackets(() => undefined).lookUp(kernel.addSandbox(sandbox), name),
    };
  });
});
