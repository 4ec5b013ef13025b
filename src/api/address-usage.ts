import { anyIs, anyPack, anyUnpack, type Any } from '@bufbuild/protobuf/wkt';

import { Code, errorText, ipBits, SwarmError, type IpAddress, type Subnet } from '../base/index.js';
import { create } from './codec/index.js';
import { netextra } from './messages.js';

/** The largest count that the answer's fields can hold. */
const COUNT_MAX = 2n ** 64n - 1n;

/** Address counts of a subnet. `available` addresses can still be given to tasks. */
export interface SubnetUsage {
  readonly subnet: Subnet;
  readonly inUse: bigint;
  readonly available: bigint;
}

/** Whether a request for a network asks for its address usage. Ignores other extra options. */
export function asksForAddressUsage(appdata: Any | undefined): boolean {
  if (appdata === undefined || !anyIs(appdata, netextra.GetNetworkExtraOptionsSchema)) return false;
  try {
    return anyUnpack(appdata, netextra.GetNetworkExtraOptionsSchema)?.withIpamStatus ?? false;
  } catch (error) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `appdata cannot be read: ${errorText(error)}`, { cause: error });
  }
}

/** The appdata of a request that asks for the address usage. */
export function addressUsageQuestion(): Any {
  const options = create(netextra.GetNetworkExtraOptionsSchema, { withIpamStatus: true });
  return anyPack(netextra.GetNetworkExtraOptionsSchema, options);
}

/** The usage in the extra field of a network. Undefined if the leader has not told it. */
export function addressUsageIn(extra: Any | undefined): readonly SubnetUsage[] | undefined {
  const told = extra && anyUnpack(extra, netextra.ExtraSchema);
  return told?.ipamStatus.map(({ subnet, ipsInUse, dynamicIpsAvailable }) => {
    const bytes = subnet.slice(0, -1);
    const value = bytes.reduce((sum, byte) => (sum << 8n) | BigInt(byte), 0n);
    return {
      subnet: { address: { version: bytes.length === 4 ? 4 : 6, value }, prefixLength: subnet.at(-1) ?? 0 },
      inUse: ipsInUse,
      available: dynamicIpsAvailable,
    };
  });
}

/** Encodes the usage as the extra field of a network. */
export function addressUsageExtra(usages: readonly SubnetUsage[]): Any {
  const ipamStatus = usages.map(({ subnet, inUse, available }) => ({
    subnet: Uint8Array.from([...addressBytes(subnet.address), subnet.prefixLength]),
    ipsInUse: bounded(inUse),
    dynamicIpsAvailable: bounded(available),
  }));
  return anyPack(netextra.ExtraSchema, create(netextra.ExtraSchema, { ipamStatus }));
}

function addressBytes({ version, value }: IpAddress): readonly number[] {
  const bits = ipBits(version);
  return Array.from({ length: bits / 8 }, (_, at) => Number((value >> BigInt(bits - 8 * (at + 1))) & 0xffn));
}

function bounded(count: bigint): bigint {
  return count > COUNT_MAX ? COUNT_MAX : count;
}
