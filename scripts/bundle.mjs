// Bundles the programs with all their imports into a few files in dist/programs. Node.js needs 0.7 s to load the hundreds
// of separate modules.
import { globSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { rolldown } from 'rolldown';

import { cacheSwarmctlCode } from '../dist/platform/client/swarmctl-cache.js';
import { onlyNetworkCodecs } from './bundle-codecs.mjs';
import { BUNDLE_OPTIONS, loadedModules } from './bundle-modules.mjs';
import { bundlePage } from './bundle-page.mjs';
import { currentCommit } from './commit.mjs';
import { LICENCES, licencesOf, withNode } from './package/licences.ts';

const cwd = fileURLToPath(new URL('..', import.meta.url));
const directory = `${cwd}dist/programs`;

const PROGRAMS = {
  swarmd: 'swarmd',
  'swarmd-network': 'swarmd-network',
  'swarmd-copy': 'swarmd-copy',
  swarmctl: 'swarmctl',
  swarm: 'swarm',
  'swarm-rafttool': 'rafttool',
};

/** What the package exports. */
const LIBRARIES = { client: 'dist/client/index.js', node: 'dist/embed/index.js', simulation: 'dist/simulation.js' };

/**
 * An ES module's import of `node:http` reads all its exports, and so loads Node's WebSocket client: 13 MiB of memory.
 * `require` does not.
 */
const requiredHttp = {
  name: 'required-http',
  resolveId: {
    filter: { id: /^node:http$/ },
    handler: (_id, _importer, { kind }) => (kind === 'require-call' ? null : '\0http.cjs'),
  },
  load: { filter: { id: /^\0http\.cjs$/ }, handler: () => "module.exports = require('node:http');" },
};

/** The libraries only require modules of Node.js. In a user's CommonJS bundle, `import.meta.url` is undefined. */
const requireAnywhere = {
  name: 'require-anywhere',
  renderChunk: (code) => code.replaceAll('createRequire(import.meta.url)', 'createRequire(process.execPath)'),
};

/** The constants that src/platform/product.ts and src/platform/storage/file-thread.ts declare, as code. */
const { version } = JSON.parse(readFileSync(`${cwd}package.json`, 'utf8'));
const define = { SWARMKIT_BUILD: JSON.stringify(currentCommit()), SWARMKIT_VERSION: JSON.stringify(version) };
const bundledModules = new Set();

rmSync(directory, { recursive: true, force: true });
mkdirSync(directory);
const fileThread = await inOneFile('dist/cli/swarmd-files.js', 'cjs');
writeFileSync(`${cwd}dist/swarmd-files.cjs`, fileThread);
define.SWARMKIT_FILE_THREAD = JSON.stringify(fileThread);
await writeLibraries();
const launcher = await inOneFile('dist/cli/compiled-code.js', 'cjs');
for (const [name, module] of Object.entries(PROGRAMS)) {
  const [first, ...parts] = await writeParts(name, `dist/cli/${module}.js`);
  const run = `${launcher}\nexports.runProgram(__dirname + '/${first}', ${JSON.stringify(parts)});\n`;
  writeFileSync(`${directory}/${name}.cjs`, run);
}
for (const module of await bundlePage()) bundledModules.add(module);
writeFileSync(`${cwd}dist/${LICENCES}`, licences());
cacheSwarmctlCode();

/** npm installs no Node.js for other systems than Linux. */
function licences() {
  const libraries = licencesOf(bundledModules, cwd);
  const [node] = globSync('node_modules/node-linux-*', { cwd });
  if (node === undefined) return libraries;
  const read = (name) => readFileSync(`${cwd}${node}/${name}`, 'utf8');
  return withNode(libraries, { version: JSON.parse(read('package.json')).version, licence: read('LICENSE') });
}

/** The libraries share their files, so that a class is the same object in all of them, and is loaded once. */
async function writeLibraries() {
  const names = { entryFileNames: 'library-[name].js', chunkFileNames: 'library-part-[hash].js' };
  // In a file of its own, the check runs before the shared files, which an old Node.js cannot run.
  const groups = [{ name: 'version', test: /\/sim\/require-node-version\.js$/, includeDependenciesRecursively: false }];
  for (const { fileName, code } of await bundle(LIBRARIES, { format: 'esm', codeSplitting: { groups }, ...names }, [
    requiredHttp,
    requireAnywhere,
  ])) {
    writeFileSync(`${directory}/${fileName}`, code);
  }
}

/** The code of a module with all its imports. */
async function inOneFile(input, format) {
  const [{ code }] = await bundle(input, { format, codeSplitting: false });
  return code;
}

/**
 * Writes a module with its imports as functions that src/cli/compiled-code.ts calls: one file, and one for each part
 * that is imported on demand. Returns their names.
 */
async function writeParts(name, input) {
  // Compiled code is cached beside each file. With the hash in its name, it never uses an outdated cache.
  const names = { entryFileNames: `${name}-[hash].cjs`, chunkFileNames: `${name}-[name]-[hash].cjs` };
  // These share one file, even those that parts import too. Within a file they use each other directly, which is faster.
  const atStart = await loadedModules({ cwd, input });
  const groups = [{ name: 'start', test: (id) => atStart.has(id), includeDependenciesRecursively: false }];
  const parts = await bundle(input, { format: 'cjs', codeSplitting: { groups }, ...names });
  for (const { fileName, code } of parts) {
    writeFileSync(`${directory}/${fileName}`, `(function(require,__filename,exports){"use strict";${code}\n})`);
  }
  return parts.sort((a, b) => b.isEntry - a.isEntry).map(({ fileName }) => fileName);
}

/** Bundles a module with its imports. Returns the files. */
async function bundle(input, output, plugins = []) {
  const bundled = await rolldown({
    ...BUNDLE_OPTIONS,
    cwd,
    input,
    plugins: input === 'dist/cli/swarmd-network.js' ? [onlyNetworkCodecs] : plugins,
    transform: { define },
  });
  // Functions and classes keep their names, for stack traces and profiles.
  const mangle = { toplevel: true, keepNames: { function: true, class: true } };
  // For an uncaught error, Node.js prints the line that made it. So the libraries keep their short lines.
  const minify = { compress: true, mangle, codegen: { removeWhitespace: input !== LIBRARIES } };
  const { output: files } = await bundled.generate({ minify, ...output });
  await bundled.close();
  for (const { moduleIds } of files) for (const module of moduleIds) bundledModules.add(module);
  return files.map(({ fileName, isEntry, code }) => ({ fileName, isEntry, code: inAscii(code) }));
}

/** A single character outside of ASCII makes Node.js decode the whole file slowly, and doubles its size in memory. */
function inAscii(code) {
  return code.replace(/[^\0-\x7f]/g, (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`);
}
