// Packs the built checkout for servers: a .deb and a tarball for each architecture, and their checksums.
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { resolve } from 'node:path';

import { Command, Option } from 'commander';

import { contentsOf } from './contents.ts';
import { deb } from './deb.ts';
import { ROOT } from './files.ts';
import { LICENCES } from './licences.ts';
import { koffiFor, NODE_PACKAGES, nodeFor, type Architecture } from './node.ts';
import { tarball } from './tarball.ts';

const ARCHITECTURES = Object.keys(NODE_PACKAGES) as readonly Architecture[];
const USUAL_DIRECTORY = `${ROOT}dist/packages`;
const PACKAGE = /^swarmkit-ts_.*\.(deb|tar\.gz)$/;

const flags = new Command('npm run package --')
  .addOption(new Option('--arch <architecture>', 'make only this architecture').choices(ARCHITECTURES))
  .option('--out <directory>', 'where to write the packages', USUAL_DIRECTORY)
  .parse()
  .opts<{ readonly arch?: Architecture; readonly out: string }>();

try {
  // npm runs scripts at the top of the checkout, and says where it was called.
  const directory = resolve(process.env['INIT_CWD'] ?? '.', flags.out);
  await writePackages(flags.arch === undefined ? ARCHITECTURES : [flags.arch], directory, buildTime());
} catch (error) {
  process.stderr.write(`swarmkit-ts: ${error instanceof Error ? error.message : String(error)}\n`);
  process.exitCode = 1;
}

async function writePackages(architectures: readonly Architecture[], directory: string, time: Date): Promise<void> {
  if (!existsSync(`${ROOT}dist/${LICENCES}`)) throw new Error('not built yet: run "npm run package"');
  mkdirSync(directory, { recursive: true });
  const write = (name: string, content: string | Buffer): void => {
    writeFileSync(`${directory}/.${name}.new`, content);
    renameSync(`${directory}/.${name}.new`, `${directory}/${name}`);
    process.stdout.write(`${directory}/${name}\n`);
  };
  // swarmctl takes the packages from the usual directory, and must not find those of an earlier build there.
  const outdated = directory === USUAL_DIRECTORY ? packagesIn(directory) : [];
  for (const name of ['SHA256SUMS', ...outdated]) rmSync(`${directory}/${name}`, { force: true });
  for (const architecture of architectures) {
    const contents = contentsOf(architecture, await nodeFor(architecture), await koffiFor(architecture));
    const name = `swarmkit-ts_${contents.build.version}_${architecture}`;
    const [debBytes, tarBytes] = await Promise.all([deb(contents, time), tarball(contents, time)]);
    write(`${name}.deb`, debBytes);
    write(`${name}.tar.gz`, tarBytes);
  }
  write('SHA256SUMS', checksums(directory));
}

/** Also of the packages that earlier runs have written there. */
function checksums(directory: string): string {
  const sumOf = (name: string): string =>
    createHash('sha256')
      .update(readFileSync(`${directory}/${name}`))
      .digest('hex');
  return packagesIn(directory).reduce((lines, name) => `${lines}${sumOf(name)}  ${name}\n`, '');
}

function packagesIn(directory: string): readonly string[] {
  return readdirSync(directory)
    .filter((name) => PACKAGE.test(name))
    .sort();
}

/** Builds with the same SOURCE_DATE_EPOCH are equal byte for byte. Source: reproducible-builds.org. */
function buildTime(): Date {
  const seconds = process.env['SOURCE_DATE_EPOCH'];
  if (seconds === undefined) return new Date();
  if (/^\d{1,10}$/.test(seconds)) return new Date(Number(seconds) * 1000);
  throw new Error(`SOURCE_DATE_EPOCH is "${seconds}": give whole seconds since 1970, or unset it`);
}
