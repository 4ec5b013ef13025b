import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { gzipSync } from 'node:zlib';

import { copied, file, pathsBelow, ROOT, withoutIgnored, type PackedFile } from './files.ts';
import { LICENCES, withKoffi, withNode } from './licences.ts';
import type { Architecture, NodeJs } from './node.ts';

export const PROGRAMS = ['swarmd', 'swarmctl', 'swarm', 'swarm-rafttool'];
const COMPLETED = ['swarmctl', 'swarm'];

/** Caches of compiled code, and the libraries that only npm's package exports. */
const LEFT_OUT = /\.compiled|\/library-[^/]+\.js$/;

/** The file build.json. */
export interface Build {
  readonly version: string;
  /** A hash of the programs. It is the same for all architectures. */
  readonly build: string;
  readonly architecture: Architecture;
}

/** What both kinds of package hold. */
export interface Contents {
  readonly build: Build;
  /** The files below /opt/swarmkit-ts. */
  readonly home: readonly PackedFile[];
  /** Manual pages and completion, below a directory `share`. */
  readonly shared: readonly PackedFile[];
}

/** Reads the built checkout. */
export function contentsOf(architecture: Architecture, node: NodeJs, koffi: PackedFile): Contents {
  const launchers = [...PROGRAMS, 'start.sh'].map((name) => `bin/${name}`);
  const bundles = pathsBelow('dist/programs').filter((path) => !LEFT_OUT.test(path));
  const programs = [...launchers, 'package.json', ...bundles].map(copied);
  const { version } = JSON.parse(readFileSync(`${ROOT}package.json`, 'utf8')) as { readonly version: string };
  const build = { version, build: hashOf(programs, node), architecture };
  const home = [
    ...programs,
    // Where bin/start.sh looks for it.
    file(`node_modules/${node.name}/bin/node`, node.program, true),
    koffi,
    file('build.json', `${JSON.stringify(build, undefined, 2)}\n`),
    file(LICENCES, withKoffi(withNode(readFileSync(`${ROOT}dist/${LICENCES}`, 'utf8'), node))),
    ...withoutIgnored(['README.md', 'CHANGELOG.md', ...pathsBelow('docs'), ...pathsBelow('examples')]).map(copied),
  ];
  return { build, home, shared: [...pathsBelow('dist/man').map(manualPage), ...COMPLETED.flatMap(completion)] };
}

function hashOf(programs: readonly PackedFile[], node: NodeJs): string {
  const hash = createHash('sha256').update(node.version);
  for (const { path, content } of programs) hash.update(`\0${path}\0${content.length}\0`).update(content);
  return hash.digest('hex').slice(0, 12);
}

function manualPage(path: string): PackedFile {
  return file(`man/man${path.at(-1)}/${basename(path)}.gz`, gzipSync(readFileSync(ROOT + path), { level: 9 }));
}

function completion(program: string): readonly PackedFile[] {
  const paths = {
    bash: `bash-completion/completions/${program}`,
    zsh: `zsh/site-functions/_${program}`,
    fish: `fish/vendor_completions.d/${program}.fish`,
  };
  // The scripts must not name this user's socket.
  const env = { PATH: process.env['PATH'] };
  return Object.entries(paths).map(([shell, path]) =>
    file(path, execFileSync(`${ROOT}bin/${program}`, ['completion', shell], { env })),
  );
}
