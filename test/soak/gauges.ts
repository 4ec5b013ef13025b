import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';

import { spacesOf } from '../support/runner/scratch.js';
import type { Host } from '../support/traffic/host.js';
import { shell } from '../support/traffic/shell.js';
import type { Gauge } from './levels.js';

export interface HostGauge extends Gauge {
  readonly read: (host: Host) => number | Promise<number>;
}

/** The event loop and the SQLite files of a thread, which comes and goes with its work. Threads have their own gauge. */
const OF_FILE_THREAD = /^(anon_inode|pipe):|\.db(-wal|-shm)?$/;

/** A third of a run has 30 deployments, so one thing that each leaves behind is far above the slack of a count. */
export const GAUGES: readonly HostGauge[] = [
  ...processGauges('swarmd', ({ swarmd }) => swarmd.program.pid),
  ...processGauges('swarmd-network', (host) => host.networkPids()[0] ?? NaN),
  { name: 'engine: open files', slack: 15, read: ({ dockerd }) => openFiles(dockerd.program.pid) },
  { name: 'namespaces', slack: 1, read: ({ namespace }) => spacesOf(namespace.name).length },
  { name: 'devices', slack: 5, read: (host) => countInNamespaces(host, 'ip -brief link', '--lines') },
  { name: 'neighbours', slack: 10, read: (host) => countInNamespaces(host, 'ip neigh show nud permanent', '--lines') },
  { name: 'forwarding entries', slack: 15, read: (host) => countInNamespaces(host, 'bridge fdb', '--lines') },
  { name: 'rules, in words', slack: 25, read: (host) => countInNamespaces(host, 'nft list ruleset', '--words') },
  { name: 'images', slack: 3, hasWaves: true, read: (host) => countInEngine(host, '/images/json?all=1') },
  { name: 'containers', slack: 5, read: (host) => countInEngine(host, '/containers/json?all=1') },
  { name: 'networks', slack: 1, read: (host) => countInEngine(host, '/networks') },
  { name: 'state: files and folders', slack: 10, read: (host) => stateFiles(host).length },
  { name: 'state: log, KiB', slack: 8_192, hasWaves: true, read: (host) => stateKib(host, /raft\/wal\//) },
  { name: 'state: snapshots, KiB', slack: 32, read: (host) => stateKib(host, /raft\/snap\//) },
  // They grow to the limit of 1 MiB that the soak test sets, and their write-ahead log to 4 MiB.
  { name: 'state: stored logs, KiB', slack: 6_144, read: (host) => stateKib(host, /logs\.db/) },
  { name: 'state: the rest, KiB', slack: 512, read: (host) => stateKib(host, /^(?!.*(raft\/|logs\.db))/) },
];

function processGauges(program: string, pidOf: (host: Host) => number): readonly HostGauge[] {
  return [
    { name: `${program}: memory, MiB`, slack: 12, hasWaves: true, read: (host) => residentMib(pidOf(host)) },
    { name: `${program}: threads`, slack: 2, hasWaves: true, read: (host) => threads(pidOf(host)) },
    { name: `${program}: open files`, slack: 4, read: (host) => openFiles(pidOf(host)) },
  ];
}

function residentMib(pid: number): number {
  const [, kib] = /VmRSS:\s*(\d+)/.exec(readFileSync(`/proc/${pid}/status`, 'utf8')) ?? [];
  return Math.round(Number(kib) / 1_024);
}

function threads(pid: number): number {
  return readdirSync(`/proc/${pid}/task`).length;
}

function openFiles(pid: number): number {
  const targetOf = (descriptor: string): string[] => {
    try {
      return [readlinkSync(`/proc/${pid}/fd/${descriptor}`)];
    } catch {
      return [];
    }
  };
  return readdirSync(`/proc/${pid}/fd`)
    .flatMap(targetOf)
    .filter((target) => !OF_FILE_THREAD.test(target)).length;
}

/** Counts the output of a command on the host and in its networks. A network may be removed meanwhile. */
async function countInNamespaces({ namespace }: Host, command: string, unit: string): Promise<number> {
  const script = `{
    nsenter --net="/run/netns/$host" $command
    for space in $spaces; do nsenter --net="/run/netns/$space" $command || true; done
  } | wc "$unit"`;
  return Number(
    await shell(script, { host: namespace.name, spaces: spacesOf(namespace.name).join(' '), command, unit }),
  );
}

async function countInEngine({ dockerd }: Host, path: string): Promise<number> {
  return (await dockerd.engine.json<readonly unknown[]>('GET', path)).length;
}

function stateFiles({ swarmd }: Host): readonly string[] {
  return readdirSync(swarmd.stateDir, { recursive: true, encoding: 'utf8' });
}

function stateKib(host: Host, pattern: RegExp): number {
  const sizes = stateFiles(host)
    .filter((path) => pattern.test(path))
    .map((path) => statSync(`${host.swarmd.stateDir}/${path}`, { throwIfNoEntry: false })?.size ?? 0);
  return Math.round(sizes.reduce((sum, size) => sum + size, 0) / 1_024);
}
