import {
  ENCRYPTION_BYTES,
  isDefaultIpamDriver,
  isEncryptedNetwork,
  MTU_OPTION,
  mtuOf,
  networkDriverScope,
  NetworkSpecSchema,
  NO_NETWORK_PLUGINS,
  OVERLAY_DRIVER,
  PREDEFINED_NETWORK_LABEL,
  TUNNEL_BYTES,
  type Driver,
  type IPAMConfig,
  type Network,
  type NetworkSpec,
} from '../../api/index.js';
import {
  Code,
  formatIp,
  formatSubnet,
  invalid,
  parseIp,
  parseSubnet,
  subnetContains,
  SwarmError,
} from '../../base/index.js';
import { missing, unimplemented } from './errors.js';
import { checkKnownValues } from './known-values.js';
import { validateAnnotations } from './validate-annotations.js';

/** The MTUs that Linux allows for a container's interface. */
const DEVICE_MTU_MIN = 68;
const DEVICE_MTU_MAX = 65_535;

/** Checks a network's spec without looking at the cluster. Clients match on these texts. */
export function validateNetworkSpec(spec: NetworkSpec | undefined): asserts spec is NetworkSpec {
  if (spec === undefined) throw missing('spec');
  if (spec.attachable && spec.ingress) throw invalid('ingress network cannot be attachable');
  validateAnnotations(spec.annotations);
  if (Object.hasOwn(spec.annotations?.labels ?? {}, PREDEFINED_NETWORK_LABEL)) {
    throw new SwarmError(
      Code.PERMISSION_DENIED,
      `label ${PREDEFINED_NETWORK_LABEL} is for internally created predefined networks and cannot be applied by users`,
    );
  }
  const driver = spec.driverConfig;
  if (spec.ingress && driver !== undefined && driver.name !== OVERLAY_DRIVER) {
    throw unimplemented('only overlay driver is currently supported for ingress network');
  }
  validateDriver(driver, (given) => networkDriverScope(given) !== 'unknown', NO_NETWORK_PLUGINS);
  checkKnownValues(NetworkSpecSchema, spec);
  if (spec.ipam === undefined) return;
  validateDriver(spec.ipam.driver, isDefaultIpamDriver, 'leave out the IPAM driver to use the default one');
  for (const config of spec.ipam.configs) validateIpamConfig(config);
}

/** Refuses an MTU for a new overlay network with which no node could create the interfaces of its tasks. */
export function validateMtu(network: Network): void {
  const driver = network.spec?.driverConfig;
  if (networkDriverScope(driver) !== 'global') return;
  const overhead = TUNNEL_BYTES[4] + (isEncryptedNetwork(network) ? ENCRYPTION_BYTES : 0);
  const least = DEVICE_MTU_MIN + overhead;
  const most = DEVICE_MTU_MAX + overhead;
  const mtu = mtuOf(network);
  if (Number.isInteger(mtu) && mtu >= least && mtu <= most) return;
  const allowed = `a whole number from ${least} to ${most}`;
  throw invalid(
    `option ${MTU_OPTION}: ${mtu} is not allowed; write the MTU of the links between the nodes, ${allowed}`,
  );
}

/** No driver means the default one. A named driver must be known, as there are no driver plugins. */
function validateDriver(driver: Driver | undefined, isKnown: (driver: Driver) => boolean, remedy: string): void {
  if (driver === undefined) return;
  if (driver.name === '') throw invalid('driver name: if driver is specified name is required');
  if (!isKnown(driver)) throw invalid(`error during lookup of plugin ${driver.name}: ${remedy}`);
}

function validateIpamConfig({ subnet: text, range, gateway, reserved }: IPAMConfig): void {
  const subnet = parseSubnet(text);
  if (subnet === undefined) throw ipamError(`invalid subnet ${text}`);
  const { address, prefixLength } = subnet;
  const network = formatSubnet(subnet);
  if (network !== `${formatIp(address)}/${prefixLength}`) {
    throw ipamError(`invalid subnet ${text}: it should be ${network}`);
  }
  if (range !== '') {
    const part = parseSubnet(range);
    if (part === undefined) throw ipamError(`invalid range ${range}`);
    if (!subnetContains(subnet, part.address)) throw ipamError(`subnet ${text} does not contain range ${range}`);
  }
  if (gateway !== '') {
    const address = parseIp(gateway);
    if (address === undefined) throw ipamError(`invalid gateway ${gateway}`);
    if (!subnetContains(subnet, address)) throw ipamError(`subnet ${text} does not contain gateway ${gateway}`);
  }
  for (const [name, given] of Object.entries(reserved)) {
    const address = parseIp(given);
    if (address === undefined) throw ipamError(`invalid reserved address ${name}=${given}`);
    if (!subnetContains(subnet, address)) throw ipamError(`subnet ${text} does not contain reserved address ${given}`);
  }
}

function ipamError(problem: string): SwarmError {
  return invalid(`ipam configuration: ${problem}`);
}
