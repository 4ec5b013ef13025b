import type { ContainerSpec } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { aboutOwnProcess } from '../../platform/system/proc.js';

/** Linux capabilities, in the order of their bits. Source: capabilities(7). */
const NAMES: readonly string[] = (
  'chown dac_override dac_read_search fowner fsetid kill setgid setuid setpcap linux_immutable net_bind_service ' +
  'net_broadcast net_admin net_raw ipc_lock ipc_owner sys_module sys_rawio sys_chroot sys_ptrace sys_pacct sys_admin ' +
  'sys_boot sys_nice sys_resource sys_time sys_tty_config mknod lease audit_write audit_control setfcap mac_override ' +
  'mac_admin syslog wake_alarm block_suspend audit_read perfmon bpf checkpoint_restore'
).split(' ');

const ALL = 'all';

export type HasCapability = (name: string) => boolean;

/** The agent's own capabilities, as reported by the kernel. */
export function ownCapabilities(): HasCapability {
  const bits = BigInt(`0x${/^CapEff:\s*([0-9a-f]+)$/m.exec(aboutOwnProcess('status'))?.[1] ?? '0'}`);
  return (name) => ((bits >> BigInt(NAMES.indexOf(name))) & 1n) === 1n;
}

/**
 * The capabilities that setpriv(1) must drop, as its list `-a,-b`. Undefined: none. A host process starts with all
 * capabilities of the agent, so added ones matter only when all others are dropped.
 * @throws SwarmError InvalidArgument for an unknown name, PermissionDenied for capabilities that the agent cannot grant
 * or drop.
 */
export function capabilitySet(
  { capabilityAdd, capabilityDrop }: Pick<ContainerSpec, 'capabilityAdd' | 'capabilityDrop'>,
  has: HasCapability,
): string | undefined {
  const added = capabilityAdd.map((name) => checkedName('capability_add', name));
  const dropped = capabilityDrop.map((name) => checkedName('capability_drop', name));
  const lacking = added.find((name) => name !== ALL && !has(name));
  if (lacking !== undefined) throw refused('capability_add', `the agent itself does not have ${lacking}`);
  if (dropped.length === 0) return undefined;
  if (!has('setpcap')) throw refused('capability_drop', 'the agent needs the capability setpcap to drop others');
  if (!dropped.includes(ALL)) {
    const taken = dropped.filter((name) => !added.includes(name) && !added.includes(ALL));
    return taken.length === 0 ? undefined : taken.map((name) => `-${name}`).join(',');
  }
  return added.includes(ALL) ? undefined : ['-all', ...added.map((name) => `+${name}`)].join(',');
}

function checkedName(field: string, given: string): string {
  const name = given.toLowerCase().replace(/^cap_/, '');
  if (name === ALL || NAMES.includes(name)) return name;
  throw new SwarmError(Code.INVALID_ARGUMENT, `${field}: unknown capability ${JSON.stringify(given)}`);
}

function refused(field: string, why: string): SwarmError {
  return new SwarmError(Code.PERMISSION_DENIED, `${field}: not possible on this machine: ${why}`);
}
