import { expect, it } from 'vitest';
import { Remarks } from '../model/remarks.js';
import { checkKeysInBuilds } from './keys-in-builds.js';

async function verdict(files: Readonly<Record<string, string | Buffer>>, context = '/p'): Promise<string> {
  const remarks = new Remarks();
  const all: typeof files = {
    '/p/Dockerfile': 'FROM x\r\nCOPY --chown=a \\\r\n . /w\r\n',
    ...files,
  };
  const read = async (path: string) => (all[path] === undefined ? undefined : Buffer.from(all[path]));
  await checkKeysInBuilds({ name: 'shop', services: { web: { build: { context } } } }, '/p/restic.env', read, remarks);
  return [...remarks.obstacles, ...remarks.notes].join();
}

it.each(['', '.env', '# restic.env', '*.env\n!restic.*', 'sub/restic.env', '[(+', 'a\n\ufeffrestic.env'])(
  'refuses to copy the keys with the list %j',
  async (list) => {
    expect(await verdict({ '/p/.dockerignore': list })).toMatch(
      /would copy.*add the line restic.env to \/p\/.dockerignore/,
    );
  },
);

it.each(['\ufeffrestic.env\r\n', '/restic.env ', '*.env', '**/*.en[vw]', '*\n!src', '**'])(
  'accepts the list %j',
  async (list) => {
    expect(await verdict({ '/p/.dockerignore': list })).toBe('');
  },
);

it('does not count on a list in UTF-16', async () => {
  const list = Buffer.from('\ufeffrestic.env\r\n', 'utf16le');
  expect(await verdict({ '/p/.dockerignore': list })).toMatch(/would copy.*save it as UTF-8/);
});

it("takes a Dockerfile's own list in place of the context's", async () => {
  const files = { '/p/.dockerignore': 'restic.env', '/p/Dockerfile.dockerignore': '' };
  expect(await verdict(files)).toContain('to /p/Dockerfile.dockerignore');
});

it('only notes keys that no instruction copies, and ignores other contexts', async () => {
  expect(await verdict({ '/p/Dockerfile': 'COPY src .\nCOPY --from=a . .' })).toContain('its context holds restic.env');
  expect(await verdict({ '/p/Dockerfile': 'add ["*.env", "/w/"]' })).toContain('would copy');
  expect(await verdict({}, '/p/app')).toBe('');
});
