import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { ROOT } from './files.ts';
import { licencesOf, withNode } from './licences.ts';

/** A checkout that lies in a folder node_modules itself, with these files in each library. */
function checkout(libraries: Readonly<Record<string, Readonly<Record<string, string>>>>): string {
  const top = mkdtempSync(`${tmpdir()}/licences-`);
  onTestFinished(() => rmSync(top, { recursive: true }));
  const root = `${top}/node_modules/ours/`;
  for (const [path, files] of Object.entries(libraries)) {
    const manifest = JSON.stringify({ name: path.split('/node_modules/').at(-1), version: '1.0.0' });
    mkdirSync(`${root}node_modules/${path}`, { recursive: true });
    for (const [name, text] of Object.entries({ ...files, 'package.json': manifest })) {
      writeFileSync(`${root}node_modules/${path}/${name}`, text);
    }
  }
  return root;
}

it('names each bundled library once, with its licence and notices, and no other', () => {
  const root = checkout({
    '@scope/a': { 'LICENSE.md': 'terms of a', NOTICE: 'notice of a' },
    '@scope/a/node_modules/b': { licence: 'terms of b' },
    rolldown: { LICENSE: 'terms of the helpers' },
    unused: { LICENSE: 'unused terms' },
  });
  const paths = ['@scope/a/x.js', '@scope/a/lib/y.js', '@scope/a/node_modules/b/z.js'];
  const modules = [`${root}dist/own.js`, '\0rolldown/runtime.js', ...paths.map((at) => `${root}node_modules/${at}`)];
  expect(licencesOf(modules, root).match(/^.*(1\.0\.0|terms|notice).*$/gm)).toEqual([
    '@scope/a 1.0.0',
    'terms of a',
    'notice of a',
    'b 1.0.0',
    'terms of b',
    'rolldown 1.0.0',
    'terms of the helpers',
  ]);
});

it.each([{}, { NOTICE: 'only a notice' }, { LICENSE: '\n' }])('refuses a library with the files %j', (files) => {
  const root = checkout({ bare: files });
  expect(() => licencesOf([`${root}node_modules/bare/index.js`], root)).toThrow('bare 1.0.0 is bundled, but has no');
});

it('finds both licences of the protobuf library, which has no file for them', () => {
  expect(licencesOf([`${ROOT}node_modules/@bufbuild/protobuf/dist/esm/index.js`], ROOT)).toMatch(
    /Copyright .* Buf Technologies.*Copyright 2008 Google.*Redistributions in binary form.*END OF TERMS/s,
  );
});

it('adds the licence of Node.js once', () => {
  const node = { version: '24.0.0', licence: 'terms of Node.js' };
  expect(withNode(withNode('', node), node).match(/terms of Node\.js/g)).toHaveLength(1);
});
