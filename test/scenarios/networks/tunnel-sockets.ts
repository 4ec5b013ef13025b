import { NEVER, sleep } from '../../../src/base/index.js';
import { networkPlace, type OpenTunnelSocket } from '../../../src/overlay/index.js';
import type { SimGossipNetwork } from '../../../src/sim/gossip-network.js';
import type { SimKernel } from '../../../src/sim/kernel.js';
import { LostPacket, type SimPackets, type NetworkLocation } from '../../../src/sim/packets.js';
import type { ProcessClock } from '../../../src/sim/process.js';

/** What IPv4, UDP and VXLAN add to a datagram. */
const HEAD_BYTES = 78;
const OPEN_MS = 50;

interface Socket {
  readonly kernel: SimKernel;
  readonly key: string;
  readonly take: (datagram: Uint8Array) => void;
}

/** The sockets of all nodes inside their networks. */
export class TunnelSockets {
  readonly open = new Set<Socket>();

  constructor(
    private readonly packets: SimPackets,
    private readonly firewall: Pick<SimGossipNetwork, 'drops'>,
  ) {}

  opener(kernel: SimKernel, clock: ProcessClock): OpenTunnelSocket {
    return async ({ key }, onDatagram) => {
      await sleep(clock, OPEN_MS, NEVER);
      const socket: Socket = { kernel, key, take: (datagram) => void clock.setTimer(1, () => onDatagram(datagram)) };
      this.open.add(socket);
      return {
        send: (address, datagram) => this.#send(socket, address, datagram),
        close: () => void this.open.delete(socket),
      };
    };
  }

  #send({ kernel, key }: Socket, address: string, datagram: Uint8Array): void {
    const site: NetworkLocation = { kernel, place: networkPlace({ key }) };
    const way = kernel.entries(site.place, 'tunnel').some(({ item }) => item.isEncrypted) ? 'esp' : 'vxlan';
    try {
      const to = this.packets.send(site, address).kernel;
      if (this.firewall.drops({ from: kernel.host, to: to.host, way, bytes: datagram.length + HEAD_BYTES })) return;
      for (const socket of this.open) if (socket.kernel === to && socket.key === key) socket.take(datagram);
    } catch (error) {
      if (!(error instanceof LostPacket)) throw error;
    }
  }
}
