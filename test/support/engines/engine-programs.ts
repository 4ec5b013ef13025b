import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';

import { copyWithFixedAddress, quickToStart } from '../runner/fixed-address.js';
import { runDirectory } from '../runner/scratch.js';

/** `newest` also means this machine's engine if there is no other: see {@link hasNewestEngine}. */
export type EngineKind = 'newest' | 'machine';

export const DOCKERD = '/usr/sbin/dockerd';
/** The packages of Engine 28 or later, with their libraries. `npm test` unpacks them on Debian. */
export const NEWEST_ENGINE = '/var/cache/swarmkit-ts/docker-forky';
const PATCHELF = '/usr/bin/patchelf';
const LINKED_PROGRAMS = ['dockerd', 'docker-proxy', 'containerd', 'containerd-shim-runc-v2', 'runc'];

/** Makes the programs of both engines for this test run. Returns a line with their versions. */
export function prepareEngines(): string {
  if (!existsSync(DOCKERD)) return 'Docker Engine: none';
  copyWithFixedAddress(DOCKERD);
  const problem = prepareNewest();
  return problem === undefined
    ? `Docker Engine: ${engineVersion('newest')}, and this machine's ${engineVersion('machine')} in some tests`
    : `Docker Engine: falling back to this machine's ${engineVersion('machine')}, because ${problem}`;
}

export function hasNewestEngine(): boolean {
  return existsSync(newestDirectory());
}

export function dockerdPath(engine: EngineKind): string {
  return engine === 'newest' && hasNewestEngine() ? join(newestDirectory(), 'dockerd') : quickToStart(DOCKERD);
}

const versions: Partial<Record<EngineKind, string>> = {};

/** For example 20.10.24. */
export function engineVersion(engine: EngineKind = 'newest'): string {
  return (versions[engine] ??= versionOf(dockerdPath(engine)));
}

export function engineMajor(engine: EngineKind = 'newest'): number {
  return Number.parseInt(engineVersion(engine), 10);
}

export function versionOf(program: string): string {
  const text = run(program, '--version');
  return /version (\d+\.\d+\.\d+)/.exec(text)?.[1] ?? text.trim();
}

/** Returns the reason if the newest engine cannot be used. */
function prepareNewest(): string | undefined {
  const chosen = process.env['E2E_ENGINE'] ?? '';
  if (chosen === 'machine') return 'E2E_ENGINE=machine is set';
  if (chosen !== '') {
    linkPrograms(resolve(chosen));
    return undefined;
  }
  const absent = [NEWEST_ENGINE, PATCHELF].find((path) => !existsSync(path));
  if (absent !== undefined) return `${absent} is missing; as root on Debian, npm test installs it`;
  try {
    mkdirSync(newestDirectory());
    symlinkSync(unpacked('docker-init'), join(newestDirectory(), 'docker-init'));
    for (const name of LINKED_PROGRAMS) run(copyWithOwnLibraries(unpacked(name)), '-v');
    return undefined;
  } catch (error) {
    rmSync(newestDirectory(), { recursive: true, force: true });
    return `the engine in ${NEWEST_ENGINE} does not run; remove that folder to unpack it again (${String(error)})`;
  }
}

/** A folder that the user has chosen must work: no other engine takes its place. */
function linkPrograms(folder: string): void {
  const absent = LINKED_PROGRAMS.filter((name) => !existsSync(join(folder, name)));
  if (absent.length > 0) {
    throw new Error(
      `E2E_ENGINE: ${folder} lacks ${absent.join(', ')}: name a folder with an engine's programs, or machine`,
    );
  }
  symlinkSync(folder, newestDirectory());
}

/**
 * The programs need a newer C library than this machine may have. With its path in them, they need no file system of
 * their own, and so they see the same mounts as swarmd and the tests.
 */
function copyWithOwnLibraries(program: string): string {
  const triplet = readdirSync(`${NEWEST_ENGINE}/usr/lib`).find((name) => name.includes('-linux-gnu'));
  const libraries = `${NEWEST_ENGINE}/usr/lib/${triplet}`;
  const loader = join(libraries, basename(run(PATCHELF, '--print-interpreter', program).trim()));
  const copy = join(newestDirectory(), basename(program));
  // Unlike a RUNPATH, an RPATH also holds for the libraries of libraries.
  run(PATCHELF, '--set-interpreter', loader, '--force-rpath', '--set-rpath', libraries, '--output', copy, program);
  return copy;
}

function unpacked(name: string): string {
  const paths = ['sbin', 'bin', 'libexec/docker'].map((folder) => join(NEWEST_ENGINE, 'usr', folder, name));
  const path = paths.find((one) => existsSync(one));
  if (path === undefined) throw new Error(`${name} is missing`);
  return path;
}

function newestDirectory(): string {
  return join(runDirectory(), 'newest');
}

function run(program: string, ...args: readonly string[]): string {
  return execFileSync(program, args, { encoding: 'utf8', timeout: 60_000 });
}
