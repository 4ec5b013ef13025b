// Prepares a fresh clone: dependencies, generated code, build. Skips steps that are already done.
// It runs before anything is installed, on Node.js 20 or later, so it may only import Node's own modules.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

import { onInterrupt, runChild } from './children.mjs';

const root = fileURLToPath(new URL('..', import.meta.url));
const stampDir = `${root}node_modules/.cache/swarmkit-ts`;

const INSTALL_ATTEMPTS = 3;

const major = Number(process.versions.node.split('.')[0]);
if (major < 20) {
  fail(`Node.js ${process.version} is too old: install Node.js 20 or later (https://nodejs.org) and run this again.`);
}

await installDependencies();
await build();

/** Runs `npm ci`, unless node_modules matches the lock file. */
async function installDependencies() {
  const lock = hashOf(['package-lock.json']);
  if (existsSync(`${root}node_modules/.bin`) && readStamp('dependencies') === lock) return;
  say('installing dependencies (npm ci): some 600 MB, about a minute');
  onInterrupt(() => {
    if (readStamp('dependencies') !== lock) removeDependencies();
  });
  for (let attempt = 1; ; attempt++) {
    removeDependencies();
    await run('npm', ['ci', '--no-audit', '--no-fund', '--loglevel=error']);
    const missing = missingForPlatform();
    if (missing.length === 0 || attempt === INSTALL_ATTEMPTS) break;
    say(`the network failed for ${missing.join(', ')}: once more`);
  }
  writeStamp('dependencies', lock);
}

/**
 * Removes the rest of an interrupted installation, because npm fails on it. Renames it first, as a new installation may
 * start in the meantime.
 */
function removeDependencies() {
  if (!existsSync(`${root}node_modules`)) return;
  const left = `${root}.tmp/node_modules-${process.pid}`;
  mkdirSync(`${root}.tmp`, { recursive: true });
  renameSync(`${root}node_modules`, left);
  rmSync(left, { recursive: true, force: true, maxRetries: 10, retryDelay: 200 });
}

/** Missing packages for this platform. If npm cannot download one, it skips it without an error. */
function missingForPlatform() {
  const { packages } = JSON.parse(readFileSync(`${root}package-lock.json`, 'utf8'));
  process.report.excludeNetwork = true;
  const libc = process.report.getReport().header.glibcVersionRuntime === undefined ? 'musl' : 'glibc';
  const isMeant = (values, own) => values === undefined || values.includes(own);
  return Object.entries(packages)
    .filter(([, { os, cpu }]) => os !== undefined && cpu !== undefined)
    .filter(([, { os, cpu }]) => isMeant(os, process.platform) && isMeant(cpu, process.arch))
    .filter(([path, made]) => isMeant(made.libc, libc) && !existsSync(`${root}${path}`))
    .map(([path]) => path.replace(/^.*node_modules\//, ''));
}

/** Generates code and compiles, unless nothing has changed since the last build. */
async function build() {
  const sources = hashOf([
    'package-lock.json',
    'buf.gen.yaml',
    'package.json',
    'scripts/bundle.mjs',
    'scripts/bundle-page.mjs',
    'scripts/generate-codecs.ts',
    'tsconfig.json',
    'tsconfig.build.json',
    ...filesBelow('proto'),
    ...filesBelow('src').filter((file) => !file.startsWith('src/api/gen/') && !file.endsWith('.test.ts')),
  ]);
  if (existsSync(`${root}dist`) && existsSync(`${root}src/api/gen`) && readStamp('build') === sources) return;
  say('building (npm run build)');
  // An interrupted build leaves no stamp, so the next call builds again.
  rmSync(`${stampDir}/build`, { force: true });
  await run('npm', ['run', '--silent', 'build']);
  writeStamp('build', sources);
}

function filesBelow(directory) {
  return readdirSync(`${root}${directory}`, { recursive: true, encoding: 'utf8' })
    .map((name) => `${directory}/${name}`)
    .filter((file) => statSync(`${root}${file}`).isFile())
    .sort();
}

function hashOf(files) {
  const hash = createHash('sha256');
  for (const file of files)
    hash
      .update(file)
      .update('\0')
      .update(readFileSync(`${root}${file}`))
      .update('\0');
  return hash.digest('hex');
}

function readStamp(name) {
  return existsSync(`${stampDir}/${name}`) ? readFileSync(`${stampDir}/${name}`, 'utf8') : '';
}

function writeStamp(name, value) {
  mkdirSync(stampDir, { recursive: true });
  writeFileSync(`${stampDir}/${name}`, value);
}

async function run(command, args) {
  // After Ctrl-C, the user gets the prompt at once and may start the next run, so kill the child immediately.
  const options = { cwd: root, stdio: ['ignore', 'inherit', 'inherit'], isKilled: true };
  const { status, error } = await runChild(command, args, options);
  if (error !== undefined) fail(`${command} could not be started: ${error.message}`);
  if (status !== 0) fail(`${command} ${args.join(' ')} failed (see above)${hint()}`);
}

function hint() {
  try {
    writeFileSync(`${root}.write-test`, '');
    rmSync(`${root}.write-test`, { force: true });
    return '.';
  } catch {
    return `: ${root} is not writable for this user. Clone it where you may write.`;
  }
}

function say(text) {
  process.stdout.write(`swarmkit-ts: ${text}\n`);
}

function fail(text) {
  process.stderr.write(`swarmkit-ts: ${text}\n`);
  process.exit(1);
}
