import { withoutPrefixLength } from '../../../src/base/index.js';
import { PUBLISH_LABEL } from '../../../src/features/ports/model/index.js';
import { ENCRYPTION, itemKey, placeKey, type Place } from '../../../src/overlay/index.js';
import type { KernelEntry, SimKernel } from '../../../src/sim/kernel.js';
import { LostPacket, type NetworkLocation } from '../../../src/sim/packets.js';
import type { Host } from './host.js';
import { hasLabel } from './port-labels.js';
import type { World } from './world.js';

/** With another node: one association to send, and one for each of the three keys to receive. */
const ASSOCIATIONS_PER_PEER = 4;

/** What a host holds although no running container needs it. It is judged without the code that wanted it. */
export function leftovers(world: World, { kernel, engine, processes }: Host): readonly string[] {
  const { spec } = processes.saved ?? {};
  const tasks = Object.keys(spec?.tasks ?? {}).filter((id) => engine.containers.get(id)?.state !== 'healthy');
  const items = kernel.places.flatMap((place) =>
    kernel
      .entries(place)
      .filter((entry) => !isNeeded(world, { kernel, place }, entry))
      .map(({ item }) => `${itemKey(item)} in ${placeKey(place)}`),
  );
  return [...tasks.map((id) => `task ${id}`), ...items].map((what) => `${kernel.host} has ${what}`);
}

function isNeeded(world: World, site: NetworkLocation, { item, device }: KernelEntry): boolean {
  const { kernel, place } = site;
  switch (item.kind) {
    case 'bridge':
      return kernel.entries(place, 'veth').length > 0 || kernel.entry(place, 'uplink') !== undefined;
    case 'veth':
      return device?.sandbox.isRunning === true;
    case 'address': {
      const address = withoutPrefixLength(item.name);
      const isOwn = !item.name.endsWith('/32') || address === kernel.entry(place, 'balancer')?.item.balancer;
      return isOwn || isVirtual(world, address);
    }
    case 'neighbour':
      return leadsSomewhere(world, site, item.name.split(' ')[0] ?? '');
    case 'forward':
      return kernel.entries(place, 'neighbour').some((one) => item.name.startsWith(one.item.mac));
    case 'balancer':
      return (
        item.services.every(({ virtualAddress }) => isVirtual(world, virtualAddress)) &&
        item.ports.every(({ port }) => isPublished(world, port))
      );
    case 'entrance':
    case 'reservation':
      return item.ports.every(({ port }) => isPublished(world, port));
    case 'relay':
      return isPublished(world, item.port);
    case 'fence':
      return (
        item.containers.length <=
        world.running.filter((one) => one.sandbox?.kernel === kernel && hasLabel(one, PUBLISH_LABEL)).length
      );
    case 'return-routes':
      return item.entries.length <= world.hosts.length + world.lost.length;
    case 'association':
      return kernel.entries(ENCRYPTION, 'association').length <= ASSOCIATIONS_PER_PEER * encryptedPeers(kernel);
    case 'policy':
      return kernel.entries(ENCRYPTION, 'policy').length <= 1 + encryptedPeers(kernel);
    default:
      return true;
  }
}

function isVirtual({ running }: World, address: string): boolean {
  return running.some(({ task }) =>
    task.endpoint?.virtualIps.some(({ addr }) => withoutPrefixLength(addr) === address),
  );
}

function isPublished({ running }: World, port: number): boolean {
  return running.some(({ task }) => task.endpoint?.ports.some(({ publishedPort }) => publishedPort === port));
}

function leadsSomewhere({ packets }: World, site: NetworkLocation, address: string): boolean {
  try {
    return packets.send(site, address).device?.sandbox.isRunning ?? true;
  } catch (error) {
    if (error instanceof LostPacket) return false;
    throw error;
  }
}

function encryptedPeers(kernel: SimKernel): number {
  const isEncrypted = (place: Place): boolean => kernel.entries(place, 'tunnel').some(({ item }) => item.isEncrypted);
  const forwards = kernel.places.filter(isEncrypted).flatMap((place) => kernel.entries(place, 'forward'));
  return new Set(forwards.map(({ item }) => item.host)).size;
}
