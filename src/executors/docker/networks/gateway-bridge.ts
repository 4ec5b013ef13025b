import {
  Code,
  errorText,
  isSwarmError,
  MINUTE_MS,
  NEVER,
  nextOnGrid,
  orAborted,
  parseSubnet,
  refusal,
  subnetContains,
  SwarmError,
  WakeUp,
  withoutPrefixLength,
} from '../../../base/index.js';
import type { OverlayPlan, GatewayBridge } from '../../../overlay/index.js';
import { addressesOf, hostLink } from '../../../platform/network/links.js';
import { networkPath, type Engine } from '../engine/engine.js';

/**
 * The bridge through which containers of overlay networks reach the outside. The name is the same on every engine.
 * Source: Docker Engine.
 */
const NAME = 'docker_gwbridge';
const BRIDGE_OPTION = 'com.docker.network.bridge.name';
const MASQUERADE_OPTION = 'com.docker.network.bridge.enable_ip_masquerade';
const ICC_OPTION = 'com.docker.network.bridge.enable_icc';
const MODE_OPTION = 'com.docker.network.bridge.gateway_mode_ipv4';

/** Events report a removal at once. The periodic check covers one that the engine has dropped. */
const CHECK_PERIOD_MS = 5 * MINUTE_MS;
const RETRY_MS = 2_000;

const CREATE = {
  Name: NAME,
  CheckDuplicate: true,
  Driver: 'bridge',
  Options: {
    [BRIDGE_OPTION]: NAME,
    [ICC_OPTION]: 'false',
    [MASQUERADE_OPTION]: 'true',
  },
};

interface NetworkJson {
  readonly Id: string;
  readonly Options: Readonly<Record<string, string>> | null;
  readonly IPAM: { readonly Config: readonly { readonly Subnet: string; readonly Gateway?: string }[] | null };
}

/** Makes sure that the engine has the gateway bridge. Published ports need it even while no container does. */
export class GatewayBridgeUpkeep {
  #search: Promise<GatewayBridge> | undefined;
  #knownId: string | undefined;

  constructor(
    private readonly engine: Engine,
    private readonly onFound: (found: GatewayBridge) => void,
  ) {}

  /** Creates the bridge if it is missing. Callers share one search, because older engines would create two. */
  find(signal: AbortSignal): Promise<GatewayBridge> {
    this.#search ??= gatewayBridge(this.engine, NEVER).finally(() => (this.#search = undefined));
    return orAborted(this.#search, signal);
  }

  async run(signal: AbortSignal): Promise<never> {
    const { clock, log, networkEvents } = this.engine;
    const wakeUp = new WakeUp();
    using _ = networkEvents.listen(NAME, wakeUp);
    this.#knownId = undefined;
    for (let known: string | undefined; ; ) {
      const error = await this.find(signal).then((found) => this.#take(found), errorText);
      signal.throwIfAborted();
      if (error !== undefined && error !== known) log.warn({ error }, `cannot find or create ${NAME}, will retry`);
      known = error;
      const nowMs = clock.monotonicMs();
      await wakeUp.waitUntil(
        clock,
        error === undefined ? nextOnGrid(nowMs, CHECK_PERIOD_MS) : nowMs + RETRY_MS,
        signal,
      );
    }
  }

  #take(found: GatewayBridge): undefined {
    if (found.id !== (this.#knownId ?? found.id)) {
      this.engine.log.warn({ subnet: found.subnet }, `somebody has removed ${NAME}: published ports now use a new one`);
    }
    this.#knownId = found.id;
    this.onFound(found);
  }
}

/** Throws if the network's subnets overlap the bridge's, so that its containers could not route to both. */
export function checkOverlap({ name, subnets, isInternal }: OverlayPlan, bridge: GatewayBridge): void {
  const outer = parseSubnet(bridge.subnet);
  for (const { subnet } of isInternal ? [] : subnets) {
    const inner = parseSubnet(subnet);
    if (!inner || !outer || !(subnetContains(inner, outer.address) || subnetContains(outer, inner.address))) continue;
    const reason = `network ${name}: its subnet ${subnet} overlaps ${bridge.subnet} of ${NAME} on this node`;
    throw new SwarmError(Code.FAILED_PRECONDITION, `${reason}: create the network with another --subnet`);
  }
}

/** Throws if the operator has created the bridge so that its containers can reach each other. */
export async function checkBridgeIsolates(engine: Engine, signal: AbortSignal): Promise<void> {
  const network = await engine.find<NetworkJson>(networkPath(NAME), signal);
  if (network === undefined || isOff(network.Options?.[ICC_OPTION])) return;
  throw refusal(
    `this node cannot isolate a preview, because ${NAME} connects its containers: create that network with --opt ${ICC_OPTION}=false`,
  );
}

function isOff(option = ''): boolean {
  return /^[0f]/i.test(option);
}

async function gatewayBridge(engine: Engine, signal: AbortSignal): Promise<GatewayBridge> {
  const path = networkPath(NAME);
  let network = await engine.find<NetworkJson>(path, signal);
  if (network === undefined) {
    try {
      await engine.call({ method: 'POST', path: '/networks/create', body: CREATE }, signal);
    } catch (error) {
      // Another process has created it in the meantime.
      if (!isSwarmError(error, Code.ALREADY_EXISTS)) throw error;
    }
    network = await engine.call<NetworkJson>({ method: 'GET', path }, signal);
  }
  const { Id, Options, IPAM } = network;
  const config = IPAM.Config?.find(({ Subnet }) => Subnet.includes('.'));
  const bridge = Options?.[BRIDGE_OPTION] ?? `br-${Id.slice(0, 12)}`;
  // Engines before 29 show a gateway only if the user has given one, or no subnet either.
  const gateway = config?.Gateway || addressesOf(await hostLink(bridge))[0];
  if (config === undefined || gateway === undefined) {
    throw new SwarmError(Code.FAILED_PRECONDITION, `network ${NAME} of the Docker Engine has no IPv4 gateway`);
  }
  const isRouted = isOff(Options?.[MASQUERADE_OPTION]) || Options?.[MODE_OPTION] === 'routed';
  const found = { id: Id, bridge, subnet: config.Subnet, gateway: withoutPrefixLength(gateway) };
  return isRouted ? { ...found, isRouted } : found;
}
