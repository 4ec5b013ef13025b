import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readdirSync,
  readlinkSync,
  rmSync,
  rmdirSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { join } from 'node:path';

/** Environment variable with the directory of the test run, for the workers. */
const VARIABLE = 'SWARMKIT_E2E_DIR';
/** Environment variable of test processes in a network namespace of their own. */
export const OWN_NETWORK = 'SWARMKIT_OWN_NETWORK';
/** Number of attempts to remove everything, and the wait between them. */
const SWEEPS_MAX = 50;
const SWEEP_PERIOD_MS = 100;

/** Leftovers of tests. All of them contain the run's directory, as a path, argument, working directory or name. */
export interface Remains {
  readonly processes: readonly { readonly pid: number; readonly command: string }[];
  readonly namespaces: readonly string[];
  readonly links: readonly string[];
  readonly mounts: readonly string[];
  readonly cgroups: readonly string[];
}

/** The directory of this test run, created on first use. Its path is short, because sockets need that. */
export function runDirectory(): string {
  const known = process.env[VARIABLE];
  if (known !== undefined && existsSync(known)) return known;
  const directory = mkdtempSync('/tmp/swk-');
  process.env[VARIABLE] = directory;
  return directory;
}

/** Marks the directory as in use for as long as this process lives. */
export function claim(directory: string): void {
  writeFileSync(join(directory, 'owner'), `${link('/proc/self/ns/pid')} ${process.pid}`);
}

/** The directories of this user's test runs that were killed before they could clean up. */
export function abandonedRuns(parent = '/tmp'): readonly string[] {
  const runs = list(parent).flatMap((name) => (name.startsWith('swk-') ? join(parent, name) : []));
  return runs.filter((directory) => {
    if (lstatSync(directory, { throwIfNoEntry: false })?.uid !== process.getuid?.()) return false;
    const [namespace, pid] = read(join(directory, 'owner')).split(' ');
    return pid !== undefined && namespace === link('/proc/self/ns/pid') && !existsSync(`/proc/${pid}/exe`);
  });
}

/** Records a network namespace or link, so that it can be removed later. */
export function noteNetwork(directory: string, kind: 'namespaces' | 'links', name: string): void {
  mkdirSync(join(directory, 'made', kind), { recursive: true });
  writeFileSync(join(directory, 'made', kind, name), '');
}

/** Whether the current network namespace has this link. /sys may show links of another namespace. */
export function hasLink(name: string): boolean {
  return read('/proc/net/dev')
    .split('\n')
    .some((line) => line.trimStart().startsWith(`${name}:`));
}

/** Arguments of iptables to allow or disallow traffic between the ports of a bridge. */
export function forwardingRule(action: '--insert' | '--delete', bridge: string): readonly string[] {
  return ['--wait', action, 'FORWARD', '--in-interface', bridge, '--out-interface', bridge, '--jump', 'ACCEPT'];
}

/** Parent control group for the containers of engines in this directory. */
export function cgroupParent(directory: string): string {
  return `/e2e-${directory.replaceAll(/[^\w]+/g, '-').replace(/^-/, '')}`;
}

/** The processes, namespaces, links, mounts and control groups that belong to a directory. */
export function remainsOf(directory: string): Remains {
  return {
    processes: processesOf(directory),
    namespaces: noted(directory, 'namespaces').filter((name) => existsSync(`/run/netns/${name}`)),
    links: noted(directory, 'links').filter(hasLink),
    mounts: readFileSync('/proc/self/mountinfo', 'utf8')
      .split('\n')
      .flatMap((line) => line.split(' ')[4] ?? [])
      .filter((path) => path.startsWith(`${directory}/`)),
    cgroups: cgroupsOf(directory),
  };
}

/** Namespaces that our daemon created for the networks of a node in this namespace. */
export function spacesOf(namespace: string): readonly string[] {
  const { ino } = statSync(`/run/netns/${namespace}`);
  return readdirSync('/run/netns').filter((name) => name.startsWith(`swarm-${ino}-`));
}

export function isClean(remains: Remains): boolean {
  return Object.values(remains).every((list: readonly unknown[]) => list.length === 0);
}

/**
 * Kills, unmounts and removes everything that belongs to the directory, then the directory itself. Synchronous, for
 * exit handlers.
 */
export function sweep(directory: string): void {
  for (let round = 0; round < SWEEPS_MAX; round++) {
    const remains = remainsOf(directory);
    if (isClean(remains)) break;
    for (const { pid } of remains.processes) attempt(() => process.kill(pid, 'SIGKILL'));
    for (const group of remains.cgroups) emptyCgroup(group);
    for (const path of [...remains.mounts].reverse()) attempt(() => run('umount', ['-l', path]));
    // A network process that still runs would make its namespaces again, and nothing would lead to them any more.
    if (remains.processes.length === 0 || round === SWEEPS_MAX - 1) removeNetworks(remains);
    for (const group of remains.cgroups) attempt(() => rmdirSync(group));
    if (round > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, SWEEP_PERIOD_MS);
  }
  removeNetworkFiles(directory);
  rmSync(directory, { recursive: true, force: true });
}

function removeNetworks({ namespaces, links }: Remains): void {
  for (const name of namespaces.flatMap((one) => [...spacesOf(one), one])) {
    attempt(() => run('ip', ['netns', 'delete', name]));
  }
  for (const name of links) {
    attempt(() => run('iptables', forwardingRule('--delete', name)));
    attempt(() => run('ip', ['link', 'delete', name]));
  }
}

/** Removes the files that the directory's killed network processes have left in /run. */
function removeNetworkFiles(directory: string): void {
  for (const name of list('/run/swarmkit-ts')) {
    const stateDir = /"stateDir":"([^"]+)"/.exec(read(`/run/swarmkit-ts/${name}/state.json`))?.[1];
    if (stateDir?.startsWith(`${directory}/`) !== true) continue;
    const hash = createHash('sha256').update(stateDir).digest('hex').slice(0, 12);
    rmSync(`/run/docker/plugins/swarmkit-ts-overlay-${hash}.sock`, { force: true });
    // Another test's namespace may have its number by now.
    if (existsSync(`/proc/${read(`/run/swarmkit-ts/${name}/lock.holder`).trim()}/exe`)) continue;
    rmSync(`/run/swarmkit-ts/${name}`, { recursive: true, force: true });
  }
}

function processesOf(directory: string): { pid: number; command: string }[] {
  return readdirSync('/proc')
    .filter((name) => /^\d+$/.test(name) && Number(name) !== process.pid)
    .flatMap((name) => {
      const command = read(`/proc/${name}/cmdline`).replaceAll('\0', ' ').trim();
      // Tasks of our daemon can only be recognised by their open files.
      const files = list(`/proc/${name}/fd`).map((fd) => link(`/proc/${name}/fd/${fd}`));
      const environment = read(`/proc/${name}/environ`);
      const marked = [command, environment, link(`/proc/${name}/cwd`), link(`/proc/${name}/root`), ...files];
      const isOurs = marked.some((text) => text.includes(`${directory}/`) || text.endsWith(directory));
      return isOurs && !isOwnRunner(environment) ? [{ pid: Number(name), command }] : [];
    });
}

/** Whether the process belongs to the test runner. Those have the directory only in this variable. */
function isOwnRunner(environment: string): boolean {
  return environment.split('\0').some((entry) => entry.startsWith(`${VARIABLE}=`));
}

/** Includes records in subdirectories, so that the run's directory covers all labs. */
function noted(directory: string, kind: 'namespaces' | 'links'): readonly string[] {
  return [directory, ...list(directory).map((name) => join(directory, name))].flatMap((path) =>
    list(join(path, 'made', kind)),
  );
}

/** Control groups of the directory's containers in all hierarchies, innermost first. */
function cgroupsOf(directory: string): readonly string[] {
  const hierarchies = existsSync('/sys/fs/cgroup/cgroup.controllers')
    ? ['/sys/fs/cgroup']
    : readdirSync('/sys/fs/cgroup').map((name) => join('/sys/fs/cgroup', name));
  // The groups of subdirectories start with the same prefix.
  const prefix = cgroupParent(directory).slice(1);
  const tops = hierarchies.flatMap((root) => {
    try {
      return readdirSync(root)
        .filter((name) => name === prefix || name.startsWith(`${prefix}-`))
        .map((name) => join(root, name));
    } catch {
      return [];
    }
  });
  return tops.flatMap(groupsBelow);
}

function groupsBelow(path: string): string[] {
  try {
    const children = readdirSync(path, { withFileTypes: true }).filter((entry) => entry.isDirectory());
    return [...children.flatMap(({ name }) => groupsBelow(join(path, name))), path];
  } catch {
    return [];
  }
}

function emptyCgroup(path: string): void {
  for (const pid of read(join(path, 'cgroup.procs')).split('\n').filter(Boolean)) {
    attempt(() => process.kill(Number(pid), 'SIGKILL'));
  }
}

function run(program: string, args: readonly string[]): void {
  execFileSync(program, args, { stdio: 'ignore', timeout: 10_000 });
}

function read(path: string): string {
  try {
    return readFileSync(path, 'latin1');
  } catch {
    return '';
  }
}

function list(path: string): readonly string[] {
  try {
    return readdirSync(path);
  } catch {
    return [];
  }
}

function link(path: string): string {
  try {
    return readlinkSync(path);
  } catch {
    return '';
  }
}

/** Errors are ignored: the next check finds what is left. */
function attempt(action: () => void): void {
  try {
    action();
  } catch {
    return;
  }
}
