import { cpSync, existsSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs';

import { lockCheckout } from './checkout-lock.mjs';
import { hashOf, npm, readStamp, root, say, writeStamp } from './steps.mjs';

const INSTALL_ATTEMPTS = 3;
const INSTALL = ['ci', '--include=dev', '--include=optional', '--no-audit', '--no-fund', '--loglevel=error'];

/** Runs `npm ci`, unless node_modules matches the lock file, whoever installed it. */
export async function installDependencies() {
  const lock = hashOf(['package-lock.json']);
  if (isInstalled(lock)) return;
  await lockCheckout();
  if (isInstalled(lock)) return;
  say('installing dependencies (npm ci): some 600 MB, about a minute');
  await replaceDependencies();
  writeStamp('dependencies', lock);
}

function isInstalled(lock) {
  // A registry may lack an optional package permanently. The stamp says that it was tried.
  const wasTried = readStamp('dependencies') === lock;
  // npm writes this file last.
  const isFinished = existsSync(`${root}node_modules/.package-lock.json`);
  return isFinished && missingIn(root).every(({ optional }) => optional && wasTried);
}

/** The entries of the lock file that this machine needs, each with its `path`. */
export function lockedPackages() {
  const { packages } = JSON.parse(readFileSync(`${root}package-lock.json`, 'utf8'));
  const ownLibc = hasGlibc() ? 'glibc' : 'musl';
  const isMeant = (values, own) => values === undefined || values.includes(own);
  return Object.entries(packages)
    .map(([path, entry]) => ({ ...entry, path }))
    .filter(({ path, link }) => path.startsWith('node_modules/') && !link)
    .filter(({ optional, os, cpu }) => !optional || (os !== undefined && cpu !== undefined))
    .filter(
      ({ os, cpu, libc }) => isMeant(os, process.platform) && isMeant(cpu, process.arch) && isMeant(libc, ownLibc),
    );
}

export function hasGlibc() {
  process.report.excludeNetwork = true;
  return process.report.getReport().header.glibcVersionRuntime !== undefined;
}

/** Installs in another directory, because `npm ci` empties node_modules before it downloads anything. */
async function replaceDependencies() {
  const staging = `${mkdtempSync(`${root}.tmp/install-`)}/`;
  process.on('exit', () => rmSync(staging, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 }));
  for (const name of ['package.json', 'package-lock.json', '.npmrc', 'scripts/node-runtime/package.json']) {
    if (existsSync(`${root}${name}`)) cpSync(`${root}${name}`, `${staging}${name}`);
  }
  const remedy = 'Nothing was changed. It needs the npm registry: check the network and run this again.';
  for (let attempt = 1; ; attempt++) {
    await npm(INSTALL, { cwd: staging, remedy });
    // If npm cannot download an optional package, it skips it without an error.
    const missing = missingIn(staging).map(({ path }) => path.replace(/^.*node_modules\//, ''));
    if (missing.length === 0 || attempt === INSTALL_ATTEMPTS) break;
    say(`the network failed for ${missing.join(', ')}: once more`);
  }
  if (existsSync(`${root}node_modules`)) renameSync(`${root}node_modules`, `${staging}replaced`);
  renameSync(`${staging}node_modules`, `${root}node_modules`);
}

function missingIn(directory) {
  return lockedPackages().filter(({ path, version }) => versionOf(`${directory}${path}`) !== version);
}

function versionOf(directory) {
  try {
    return JSON.parse(readFileSync(`${directory}/package.json`, 'utf8')).version.replace(/^v/, '');
  } catch {
    return undefined;
  }
}
