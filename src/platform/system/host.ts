import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { existsSync, readFileSync } from 'node:fs';
import { arch, cpus, hostname, networkInterfaces, release, totalmem } from 'node:os';

import { Code, errorText, splitHostPort, SwarmError } from '../../base/index.js';
import { systemAddress, type HostInterface, type SystemInfo } from '../../engine-api/index.js';
import { resolveGroup } from './accounts.js';
import { TOOL_ENVIRONMENT } from '../network/tools.js';

const IP_TIMEOUT_MS = 10_000;

/** Network interfaces that container engines create. */
const MANAGED = /^(docker|br-|veth|cni|flannel|lxcbr|virbr)/;

/** Architectures as Go names them, from Node's names. */
export const GO_ARCHITECTURES: Readonly<Record<string, string>> = {
  x64: 'amd64',
  arm64: 'arm64',
  ia32: '386',
  arm: 'arm',
};

/** The kernel's names for architectures, by Node's names. */
const KERNEL_ARCHITECTURES: Readonly<Record<string, string>> = {
  x64: 'x86_64',
  arm64: 'aarch64',
  ia32: 'i686',
  arm: 'armv7l',
};

/** The network interfaces of this machine that are in operation and have an address. */
export function runningInterfaces(): readonly HostInterface[] {
  return Object.entries(networkInterfaces()).map(([name, addresses = []]) => ({
    ...kindOf(name),
    up: true,
    loopback: addresses.some(({ internal }) => internal),
    addresses: addresses.map(({ address }) => address.replace(/%.*$/, '')),
  }));
}

/** A link as `ip -json address` prints it. */
interface Link {
  readonly ifname: string;
  readonly flags: readonly string[];
  readonly addr_info: readonly { readonly local: string }[];
}

/**
 * All network interfaces of this machine. Node.js leaves out those without a carrier, and those that came up less than a
 * second ago, so `ip` adds them if it is installed.
 */
export function hostInterfaces(): readonly HostInterface[] {
  const running = runningInterfaces();
  const others = links()
    .filter(({ ifname }) => !running.some(({ name }) => name === ifname))
    .map(({ ifname, flags, addr_info }) => ({
      ...kindOf(ifname),
      up: flags.includes('LOWER_UP'),
      loopback: flags.includes('LOOPBACK'),
      addresses: addr_info.map(({ local }) => local),
    }));
  return [...running, ...others];
}

function links(): readonly Link[] {
  const { status, stdout } = spawnSync('ip', ['-json', 'address'], {
    env: TOOL_ENVIRONMENT,
    encoding: 'utf8',
    timeout: IP_TIMEOUT_MS,
  });
  return status === 0 ? (JSON.parse(stdout) as readonly Link[]) : [];
}

function kindOf(name: string): Pick<HostInterface, 'name' | 'physical' | 'managed'> {
  return { name, physical: existsSync(`/sys/class/net/${name}/device`), managed: MANAGED.test(name) };
}

/** The local address that the kernel chooses for connections to `host:port`. Sends nothing. */
export async function sourceAddress(remote: string): Promise<string> {
  const { host, port } = splitHostPort(remote);
  const socket = createSocket(host.includes(':') ? 'udp6' : 'udp4');
  try {
    await new Promise<void>((resolve, reject) => {
      socket.once('error', reject);
      socket.connect(port, host, resolve);
    });
    return socket.address().address;
  } catch (error) {
    throw new SwarmError(Code.UNAVAILABLE, `no route to ${remote} from this host: ${errorText(error)}`, {
      cause: error,
    });
  } finally {
    socket.close();
  }
}

/**
 * The address of this host for other machines. Falls back to loopback. Throws FailedPrecondition naming the candidates
 * if a new cluster could have several: the wrong one would keep other nodes out. An existing cluster continues with the
 * first one, preferably of IPv4.
 */
export function hostAddress(isNewCluster: boolean, interfaces = runningInterfaces()): string {
  const candidates = interfaces
    .filter(({ loopback, managed }) => !loopback && !managed)
    .flatMap(({ addresses }) => addresses)
    .filter((address) => !address.startsWith('fe80:') && !address.startsWith('169.254.'));
  const [first] = candidates;
  if (first === undefined) return '127.0.0.1';
  try {
    return systemAddress(interfaces);
  } catch (error) {
    if (!isNewCluster) return candidates.find((address) => !address.includes(':')) ?? first;
    const text = `${errorText(error)} - specify one with --advertise-remote-api`;
    throw new SwarmError(Code.FAILED_PRECONDITION, text, { cause: error });
  }
}

/**
 * The id of a group of this machine, given by name or number. Throws InvalidArgument naming the flag if there is none.
 */
export function hostGroup(group: string, flag: string): number {
  return resolveGroup(group, flag, { group: readFileSync('/etc/group', 'utf8') });
}

/** The facts for `/info` and `/version`, completed with the caller's own. */
export function systemInfo(
  own: Pick<
    SystemInfo,
    | 'id'
    | 'rootDir'
    | 'productVersion'
    | 'productCommit'
    | 'productTime'
    | 'apiVersion'
    | 'minApiVersion'
    | 'executor'
    | 'labels'
  >,
): SystemInfo {
  return {
    ...own,
    hostname: hostname(),
    os: 'linux',
    goArchitecture: GO_ARCHITECTURES[arch()] ?? arch(),
    kernelArchitecture: KERNEL_ARCHITECTURES[arch()] ?? arch(),
    operatingSystem: operatingSystem(),
    kernelVersion: release(),
    cpus: cpus().length,
    memoryBytes: totalmem(),
    runtimeVersion: process.version,
  };
}

function operatingSystem(): string {
  try {
    return /^PRETTY_NAME="?([^"\n]+)/m.exec(readFileSync('/etc/os-release', 'utf8'))?.[1] ?? 'Linux';
  } catch {
    return 'Linux';
  }
}
