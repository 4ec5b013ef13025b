// Prepares a fresh clone: dependencies, generated code, build. Skips steps that are already done.
// With --this-commit it also builds if only the commit has changed, because the programs name it as their version.
import { existsSync, readdirSync, statSync } from 'node:fs';

import { lockCheckout } from './checkout-lock.mjs';
import { currentCommit } from './commit.mjs';
import { hasGlibc, installDependencies } from './dependencies.mjs';
import { fail, hashOf, npm, readStamp, root, say, writeStamp } from './steps.mjs';

if (process.platform === 'win32') fail('On Windows, run this in WSL: the commands need sh and OpenSSH.');
const major = Number(process.versions.node.split('.')[0]);
// The build needs Node.js 24, which npm brings only for Linux with glibc.
const needed = process.platform === 'linux' && ['x64', 'arm64'].includes(process.arch) && hasGlibc() ? 20 : 24;
if (major < needed) {
  fail(
    `Node.js ${process.version} is too old: install Node.js ${needed} or later (https://nodejs.org) and run this again.`,
  );
}

await installDependencies();
await build();

/** Generates code and compiles, unless nothing has changed since the last build. */
async function build() {
  const sources = hashOf([
    'package-lock.json',
    'buf.gen.yaml',
    'package.json',
    'scripts/bundle.mjs',
    'scripts/bundle-modules.mjs',
    'scripts/bundle-codecs.mjs',
    'scripts/bundle-page.mjs',
    'scripts/generate-codecs.ts',
    'scripts/generate-scripts.ts',
    'scripts/package/licences.ts',
    'scripts/prune-types.mjs',
    'tsconfig.json',
    'tsconfig.build.json',
    ...filesBelow('proto'),
    ...filesBelow('src').filter((file) => !file.startsWith('src/api/gen/') && !/\.(test|gen)\.ts$/.test(file)),
  ]);
  const { commit } = currentCommit();
  if (isBuilt(sources, commit)) return;
  await lockCheckout();
  if (isBuilt(sources, commit)) return;
  say('building (npm run build)');
  // An interrupted build leaves an empty stamp, so the next call builds again.
  writeStamp('build', '');
  await npm(['run', '--silent', 'build']);
  writeStamp('commit', commit);
  writeStamp('build', sources);
}

function isBuilt(sources, commit) {
  if (process.argv.includes('--this-commit') && readStamp('commit') !== commit) return false;
  return existsSync(`${root}dist`) && existsSync(`${root}src/api/gen`) && readStamp('build') === sources;
}

function filesBelow(directory) {
  return readdirSync(`${root}${directory}`, { recursive: true, encoding: 'utf8' })
    .map((name) => `${directory}/${name}`)
    .filter((file) => statSync(`${root}${file}`).isFile())
    .sort();
}
