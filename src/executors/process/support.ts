import { containerSpec } from '../../agent/exec/index.js';
import {
  ContainerSpec_Isolation,
  isIngressNetwork,
  Mount_Type,
  Privileges_AppArmorOpts_AppArmorMode,
  Privileges_SeccompOpts_SeccompMode,
  type ContainerSpec,
  type Mount,
  type Privileges,
  type Privileges_SELinuxContext,
  type Task,
} from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { HOOKS_ABILITY } from '../../specs/abilities.js';
import { needsOf, rightsNeeds } from '../../specs/needs.js';

/** Supported log drivers. */
const LOG_DRIVERS: readonly string[] = ['', 'json-file', 'none'];
/** The only network for a host process. */
const HOST_NETWORK = 'host';

/**
 * Refuses a task with settings that a host process cannot have, instead of ignoring them.
 * @throws SwarmError InvalidArgument naming the field.
 */
export function checkSupported(task: Task): void {
  const container = containerSpec(task);
  const field = unsupportedField(container) ?? unsupportedOfTask(task);
  if (field !== undefined) {
    throw new SwarmError(
      Code.INVALID_ARGUMENT,
      `${field}: not supported by the process executor, which runs a task as a process of the host`,
    );
  }
  if (container.command.length + container.args.length === 0) {
    throw new SwarmError(
      Code.INVALID_ARGUMENT,
      'command: the process executor needs a command (or args), because it pulls no image that could name one',
    );
  }
}

function unsupportedField(container: ContainerSpec): string | undefined {
  const dns = container.dnsConfig;
  const refused: readonly (readonly [string, boolean])[] = [
    ['tty', container.tty],
    ['read_only', container.readOnly],
    ['hosts', container.hosts.length > 0],
    ['dns_config', dns !== undefined && dns.nameservers.length + dns.search.length + dns.options.length > 0],
    ['isolation', container.isolation !== ContainerSpec_Isolation.DEFAULT],
    ['sysctls', Object.keys(container.sysctls).length > 0],
    ['open_stdin', container.openStdin],
  ];
  const field = refused.find(([, used]) => used)?.[0];
  if (field !== undefined) return field;
  const mount = container.mounts.findIndex((candidate) => !isPossible(candidate));
  if (mount !== -1) {
    return `mounts[${mount}] (only bind mounts whose target is their source, and cluster volumes; all writable)`;
  }
  const runtimeReference = container.configs.some((reference) => reference.target.case === 'runtime');
  if (runtimeReference) return 'configs.runtime';
  return container.privileges === undefined ? undefined : unsupportedPrivilege(container.privileges);
}

/** Whether a mount is possible. A cluster volume becomes a link in the task's own directory. */
function isPossible({ type, source, target, readonly, bindOptions }: Mount): boolean {
  if (readonly) return false;
  return (
    type === Mount_Type.CLUSTER || (type === Mount_Type.BIND && source === target && bindOptions?.nonrecursive !== true)
  );
}

function unsupportedPrivilege(privileges: Privileges): string | undefined {
  const { credentialSpec, selinuxContext, seccomp, apparmor } = privileges;
  if (credentialSpec?.source.case !== undefined) return 'privileges.credential_spec';
  if (selinuxContext !== undefined && isSet(selinuxContext)) return 'privileges.selinux_context';
  if (seccomp?.mode === Privileges_SeccompOpts_SeccompMode.CUSTOM) return 'privileges.seccomp';
  if (apparmor !== undefined && apparmor.mode !== Privileges_AppArmorOpts_AppArmorMode.DEFAULT)
    return 'privileges.apparmor';
  return undefined;
}

function isSet({ disable, user, role, type, level }: Privileges_SELinuxContext): boolean {
  return disable || [user, role, type, level].some((text) => text !== '');
}

function unsupportedOfTask(task: Task): string | undefined {
  const { resources } = task.spec ?? {};
  if (needsOf(task.spec).some(({ ability }) => ability === HOOKS_ABILITY)) return 'labels (post_start hooks)';
  if (rightsNeeds(task.spec).length > 0) return 'labels (devices, GPUs and privileged)';
  if (resources?.swapBytes !== undefined) return 'resources.swap_bytes';
  if (resources?.memorySwappiness !== undefined) return 'resources.memory_swappiness';
  const driver = logDriverOf(task);
  if (!LOG_DRIVERS.includes(driver)) return `log_driver ${JSON.stringify(driver)}`;
  const [option] = Object.keys((task.logDriver ?? task.spec?.logDriver)?.options ?? {});
  if (option !== undefined) return `log_driver.options[${JSON.stringify(option)}]`;
  const network = task.networks.find(
    ({ network: attached }) =>
      attached?.spec !== undefined && !isIngressNetwork(attached) && attached.spec.annotations?.name !== HOST_NETWORK,
  );
  return network === undefined
    ? undefined
    : `networks (${JSON.stringify(network.network?.spec?.annotations?.name ?? '')})`;
}

/** The task's log driver, or an empty text for the default. */
export function logDriverOf(task: Task): string {
  return task.logDriver?.name ?? task.spec?.logDriver?.name ?? '';
}
