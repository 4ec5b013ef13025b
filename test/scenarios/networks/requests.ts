import { createdMs, isIngressNetwork, taskName, type Task } from '../../../src/api/index.js';
import { withoutPrefixLength } from '../../../src/base/index.js';
import { keepsAddress } from '../../../src/features/ports/model/index.js';
import type { Device, Sandbox } from '../../../src/sim/kernel.js';
import { LostPacket } from '../../../src/sim/packets.js';
import type { EngineContainer } from './engine.js';
import { SERVICE_NAMES } from './operator.js';
import { openPrivatePorts, wrongClients } from './port-labels.js';
import type { World } from './world.js';

/** Changes within this time are followed by one round of requests. */
const ROUND_MS = 5;

interface Request {
  readonly what: string;
  /** The healthy containers that it is meant for. */
  readonly targets: readonly EngineContainer[];
  /** All containers at which it may arrive. */
  readonly send: () => readonly Sandbox[] | Promise<readonly Sandbox[]>;
}

/** Every request must be able to arrive at each of its targets, and nowhere else. */
export async function unreached(
  world: World,
  containers: readonly EngineContainer[],
  clients = containers,
): Promise<readonly string[]> {
  const names = new Set([...SERVICE_NAMES, ...containers.map(serviceOf)]);
  for (const name of names) {
    for (const request of requestsFor(world, name, clients, containers)) {
      const fault = await faultOf(request, request.targets.length);
      if (fault !== undefined) return [fault];
    }
  }
  return [...openPrivatePorts(containers), ...wrongClients(world, containers)];
}

/** Needs a running manager. */
export function changedAddresses({ cluster }: World, containers: readonly EngineContainer[]): readonly string[] {
  const hasOwn = ({ serviceId, networks }: Task): boolean =>
    cluster.view((tx) => tx.get('service', serviceId))?.endpoint?.virtualIps[0]?.addr === networks[0]?.addresses[0];
  return containers
    .filter(({ task }) => keepsAddress(task.spec) && !hasOwn(task))
    .map(({ task }) => `${taskName(task)} lacks the address of its service`);
}

/**
 * Sends requests after every change. None may fail while its service has a task in service. Returns a function that ends
 * it.
 * @param targets the containers at which requests may arrive.
 */
export function watchRequests(world: World, targets = () => world.running): () => void {
  let isPlanned = false;
  const round = (): void => {
    isPlanned = false;
    if (world.onChanged === undefined) return;
    const { running } = world;
    for (const fault of openPrivatePorts(running)) world.fail(new Error(fault));
    const clients = running
      .filter(({ state }) => state === 'running' || (state === 'healthy' && world.chance(0.15)))
      .filter(({ task }) => !hasLostAddress(world, task));
    for (const request of SERVICE_NAMES.flatMap((name) => requestsFor(world, name, clients, targets()))) {
      if (!request.targets.some(({ isInService }) => isInService)) continue;
      faultOf(request, 1).then(
        (fault) => fault === undefined || world.fail(new Error(`no request fails: ${fault}`)),
        (error: unknown) => world.fail(error),
      );
    }
  };
  world.onChanged = () => {
    if (!isPlanned) world.cluster.clock.setTimer(ROUND_MS, round);
    isPlanned = true;
  };
  return () => (world.onChanged = undefined);
}

/** A node whose swarmd stays away counts as lost. A task there is cut off when its replacement takes its address. */
function hasLostAddress({ hosts }: World, old: Task): boolean {
  const isReplacement = ({ task, state }: EngineContainer): boolean =>
    task.serviceId === old.serviceId &&
    task.nodeId !== old.nodeId &&
    createdMs(task) > createdMs(old) &&
    state !== 'created';
  return keepsAddress(old.spec) && hosts.some(({ engine }) => [...engine.containers.values()].some(isReplacement));
}

async function faultOf({ what, targets, send }: Request, reachedMin: number): Promise<string | undefined> {
  try {
    const reached = new Set(await send());
    const stray = [...reached].find((one) => !targets.some(({ sandbox }) => sandbox === one));
    if (stray !== undefined) return `${what} reaches ${stray.path}, which is no healthy task of the service`;
    return reached.size < reachedMin ? `${what} reaches ${reached.size} of ${targets.length} tasks` : undefined;
  } catch (error) {
    if (!(error instanceof LostPacket)) throw error;
    return `${what} is lost at ${error.message}`;
  }
}

/** To a service's published ports on all nodes, and from the clients to its names and virtual addresses. */
function requestsFor(
  world: World,
  name: string,
  clients: readonly EngineContainer[],
  all: readonly EngineContainer[],
): readonly Request[] {
  const targets = all.filter((one) => one.state === 'healthy' && serviceOf(one) === name);
  const published = (targets[0]?.task.endpoint?.ports ?? []).flatMap(({ publishedPort: port }) =>
    world.hosts.map(
      ({ kernel }): Request => ({
        what: `${kernel.host}:${port}`,
        targets,
        send: () => world.packets.enter(kernel, { protocol: 'tcp', port }).map(({ sandbox }) => sandbox),
      }),
    ),
  );
  return [...published, ...clients.flatMap((client) => requestsFrom(world, client, name, targets))];
}

function requestsFrom(
  world: World,
  { task, sandbox }: EngineContainer,
  name: string,
  all: readonly EngineContainer[],
): readonly Request[] {
  const own = networksOf(task);
  if (sandbox === undefined || own.length === 0) return [];
  const targets = all.filter((target) => networksOf(target.task).some((id) => own.includes(id)));
  const connect = (address: string) => world.packets.connect(deviceFor(sandbox, address), address);
  const from = `from ${taskName(task).slice(0, 14)} on ${sandbox.kernel.host}`;
  const byName = [name, `tasks.${name}`].map(
    (asked): Request => ({
      what: `${asked} ${from}`,
      targets,
      send: async () => (await world.packets.lookUp(sandbox, asked, world.random.uint32())).flatMap(connect),
    }),
  );
  const byAddress = (targets[0]?.task.endpoint?.virtualIps ?? [])
    .filter(({ networkId }) => own.includes(networkId))
    .map(({ addr }): Request => ({ what: `${addr} ${from}`, targets, send: () => connect(withoutPrefixLength(addr)) }));
  return [...byName, ...byAddress];
}

/** All subnets here have 24 bits. */
function deviceFor({ devices, path }: Sandbox, address: string): Device {
  const subnet = address.slice(0, address.lastIndexOf('.') + 1);
  const device = devices.find((one) => one.address.startsWith(subnet));
  if (device === undefined) throw new LostPacket(`${path}: no route to ${address}`);
  return device;
}

function networksOf({ networks }: Task): readonly string[] {
  return networks.flatMap(({ network }) => (network === undefined || isIngressNetwork(network) ? [] : network.id));
}

export function serviceOf({ task }: EngineContainer): string {
  return task.serviceAnnotations?.name ?? '';
}
