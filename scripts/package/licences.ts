import { existsSync, readdirSync, readFileSync } from 'node:fs';

import { text } from './files.ts';

export const LICENCES = 'THIRD-PARTY-LICENSES';

const LICENCE_FILE = /^(licen[cs]e|copying)/i;
const NOTICE_FILE = /^(notice|copyrightnotice|third-?party)/i;

/** Libraries that have no licence file: the comments at the top of these files, and the full texts that they name. */
const IN_SOURCES: Readonly<Record<string, { readonly heads: readonly string[]; readonly texts: readonly string[] }>> = {
  '@bufbuild/protobuf': { heads: ['dist/esm/index.js', 'dist/esm/wire/varint.js'], texts: ['Apache-2.0'] },
};

const INTRODUCTION = `swarmkit-ts includes the software below, each under its own licence.
The build makes this file from the modules that it has bundled. It says nothing about the licence of swarmkit-ts itself.
`;

/**
 * The licences of the libraries that these modules belong to.
 * @param modules as the bundler names them: absolute paths, or names that begin with a zero byte for its own helpers.
 * @throws if a library has no licence text.
 */
export function licencesOf(modules: Iterable<string>, root: string): string {
  const directories = new Set([...modules].flatMap((module) => libraryOf(module, root) ?? []));
  return INTRODUCTION + [...directories].map(librarySection).sort().join('');
}

/** Adds the licence of Node.js, unless it is there. */
export function withNode(licences: string, node: { readonly version: string; readonly licence: string }): string {
  const added = section(`Node.js ${node.version}`, [node.licence]);
  return licences.includes(added) ? licences : licences + added;
}

/** Its packages with the native library have no licence file. */
export function withKoffi(licences: string): string {
  return licences + section('Koffi', [text('koffi-licence')]);
}

function libraryOf(module: string, root: string): string | undefined {
  if (module.startsWith('\0')) return `${root}node_modules/rolldown`;
  // The checkout itself may lie in a folder node_modules.
  const isOwn = module.startsWith(root) && !module.startsWith(`${root}node_modules/`);
  return /^.*\/node_modules\/(?:@[^/]+\/)?[^/]+/.exec(isOwn ? '' : module)?.[0];
}

function librarySection(directory: string): string {
  const read = (path: string): string => readFileSync(`${directory}/${path}`, 'utf8');
  const { name, version } = JSON.parse(read('package.json')) as { readonly name: string; readonly version: string };
  const files = readdirSync(directory, { withFileTypes: true }).flatMap((entry) => (entry.isFile() ? entry.name : []));
  const { heads = [], texts = [] } = IN_SOURCES[name] ?? {};
  const licences = [
    ...files.filter((file) => LICENCE_FILE.test(file)).map(read),
    ...heads.map((path) => (existsSync(`${directory}/${path}`) ? headOf(read(path)) : '')),
    ...texts.map(text),
  ];
  if (licences.length === 0 || licences.some((licence) => licence.trim() === '')) {
    throw new Error(
      `${name} ${version} is bundled, but has no licence text: say where it is in IN_SOURCES of ` +
        'scripts/package/licences.ts, or use another library',
    );
  }
  return section(`${name} ${version}`, [...licences, ...files.filter((file) => NOTICE_FILE.test(file)).map(read)]);
}

function headOf(source: string): string {
  return (/^\/\/ Copyright.*\n(?:\/\/.*\n)*/.exec(source)?.[0] ?? '').replaceAll(/^\/\/ ?/gm, '');
}

function section(title: string, texts: readonly string[]): string {
  const rule = '='.repeat(80);
  return `\n${rule}\n${title}\n${rule}\n${texts.map((part) => `\n${part.replaceAll('\r\n', '\n').trimEnd()}\n`).join('')}`;
}
