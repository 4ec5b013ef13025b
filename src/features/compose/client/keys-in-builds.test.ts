import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, resolve } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { treeAt } from '../../../platform/local-files/tree.js';
import { mapValues, type Named, type Project, type ProjectService } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { checkKeysInBuilds, type Builder } from './keys-in-builds.js';

const KEYS = '# The bucket\nexport RESTIC_REPOSITORY=s3:host/bucket\nRESTIC_PASSWORD="sesame"\n';
const RECOVERY = `RESTIC_PASSWORD_FILE=/x\nSWARMKIT_KEY=SWMBKP-1-${'a'.repeat(43)}\n`;
const IN_PROJECT = ['restic.env in .dockerignore'];

type Files = Named<string | Buffer | { readonly link: string }>;
type Build = NonNullable<ProjectService['build']>;

let root: string;

beforeEach(() => {
  root = realpathSync(mkdtempSync(`${tmpdir()}/keys-`));
  onTestFinished(() => rmSync(root, { recursive: true }));
});

/** Each refusal as `LINE in LIST`, for a project that has restic.env and copies all of its folder. */
async function linesToAdd(
  files: Files,
  build: Build = {},
  { others = {}, ...machine }: Partial<Builder> & { readonly others?: Project['services'] } = {},
): Promise<readonly string[]> {
  const all: Files = { Dockerfile: 'FROM x\r\nCOPY --chown=a \\\r\n . /w\r\n', 'restic.env': KEYS, ...files };
  for (const [path, content] of Object.entries(all)) {
    mkdirSync(dirname(`${root}/${path}`), { recursive: true });
    rmSync(`${root}/${path}`, { force: true });
    if (typeof content === 'object' && 'link' in content) symlinkSync(content.link, `${root}/${path}`);
    else writeFileSync(`${root}/${path}`, content);
  }
  const place = (path: string): string => (path.includes(':') ? path : resolve(root, path));
  const web = {
    build: {
      ...build,
      context: place(build.context ?? '.'),
      additional_contexts: mapValues(build.additional_contexts, place),
    },
  };
  const builder: Builder = {
    disk: { treeAt, realPath: (path) => (existsSync(path) ? realpathSync(path) : path), trackedIn: () => undefined },
    directory: root,
    read: async (path) => (existsSync(path) ? readFileSync(path) : undefined),
    isLegacy: false,
    mayReadMore: async () => false,
    ...machine,
  };
  const remarks = new Remarks();
  await checkKeysInBuilds({ name: 'shop', services: { web, ...others } }, ['web'], builder, remarks);
  return remarks.obstacles.map((text) =>
    text.replace(/.*add the line (.*) at the end of/, '$1 in').replaceAll(`${root}/`, ''),
  );
}

it.each([
  'COPY --exclude=*.md . /app',
  'ARG SRC=.\nCOPY ${SRC} /app',
  'COPY $S /app',
  'RUN --mount=type=bind,target=/src cp -r /src /app',
  'COPY --chown=1:1 [ "./", "./" ]',
  'add ["*.env", "/w/"]',
  'COPY [q-s]estic.env /',
  'COPY src /\nRUN echo $((1<<2))',
])('refuses the Dockerfile %j, also inline', async (steps) => {
  expect(await linesToAdd({ Dockerfile: `FROM x\n${steps}` })).toEqual(IN_PROJECT);
  expect(await linesToAdd({ Dockerfile: 'FROM x' }, { dockerfile_inline: `FROM x\n${steps}` })).toEqual(IN_PROJECT);
});

it.each(['COPY src .\nCOPY --from=a . .', 'COPY . .\nFROM y\nCOPY [a-c]* /'])(
  'accepts the Dockerfile %j, unless the build may read more',
  async (steps) => {
    const files = { Dockerfile: `FROM x\n${steps}` };
    expect(await linesToAdd(files)).toEqual([]);
    expect(await linesToAdd(files, {}, { mayReadMore: async () => true })).toEqual(IN_PROJECT);
  },
);

it.each([
  '',
  '.env',
  '# restic.env',
  '*.env\n!restic.*',
  'sub/restic.env',
  '[(+',
  'a\n\ufeffrestic.env',
  '*env/**',
  '../restic.env',
  '*\n![a-z]*',
  '*.env\n![q-s]estic.env',
  '*.env\n![^x]*',
])('refuses the list %j, until it has the line that the refusal names', async (list) => {
  expect(await linesToAdd({ '.dockerignore': list })).toEqual(IN_PROJECT);
  expect(await linesToAdd({ '.dockerignore': `${list}\nrestic.env` })).toEqual([]);
});

it.each(['\ufeffrestic.env\r\n', '/restic.env ', '*.env', '**/*.en[vw]', '*\n!src', '**', '*\n![a-c]*'])(
  'accepts the list %j',
  async (list) => {
    expect(await linesToAdd({ '.dockerignore': list })).toEqual([]);
  },
);

it('does not count on a list in UTF-16', async () => {
  const list = Buffer.from('\ufeffrestic.env\r\n', 'utf16le');
  expect(await linesToAdd({ '.dockerignore': list })).toEqual([expect.stringMatching(/may copy.*save it as UTF-8/)]);
});

it("takes a Dockerfile's own list in place of the context's, which the legacy builder does not", async () => {
  const files = { '.dockerignore': 'restic.env', 'Dockerfile.dockerignore': '' };
  expect(await linesToAdd(files)).toEqual(['restic.env in Dockerfile.dockerignore']);
  const own = { '.dockerignore': '', 'Dockerfile.dockerignore': 'restic.env' };
  expect([await linesToAdd(own), await linesToAdd(own, {}, { isLegacy: true })]).toEqual([[], IN_PROJECT]);
});

it.each([
  ['FROM x\nCOPY --from=root . /app', IN_PROJECT],
  ['FROM x\nRUN --mount=from=root,target=/r make', IN_PROJECT],
  ['FROM docker.io/library/root:latest', IN_PROJECT],
  ['FROM x AS Root\nFROM y\nCOPY --from=0 / /', IN_PROJECT],
  ['FROM x\nCOPY --from=$A /x /', IN_PROJECT],
  ['FROM x\nCOPY . /\nCOPY --from=root package.json /', []],
])('follows %j into an additional context, with the list of that folder', async (dockerfile, lines) => {
  const files = { 'web/Dockerfile': dockerfile, 'web/Dockerfile.dockerignore': 'restic.env' };
  const build = { context: 'web', additional_contexts: { root: '.' } };
  expect(await linesToAdd(files, build)).toEqual(lines);
  expect(await linesToAdd({ ...files, '.dockerignore': 'restic.env' }, build)).toEqual([]);
});

it('checks the builds that a build uses, and no others', async () => {
  const others = { base: { build: { context: root } } };
  const files = { 'web/Dockerfile': 'FROM base' };
  expect(await linesToAdd(files, { context: 'web' }, { others })).toEqual([]);
  const build = { context: 'web', additional_contexts: { base: 'service:base' } };
  expect(await linesToAdd(files, build, { others })).toEqual(IN_PROJECT);
});

it.each<[string, Files, Build, readonly string[]]>([
  ['a source', { Dockerfile: 'FROM x\nCOPY keys /', keys: { link: 'restic.env' } }, {}, IN_PROJECT],
  ['the context', { here: { link: '.' } }, { context: 'here' }, ['restic.env in here/.dockerignore']],
  [
    'restic.env',
    { 'app/a/b': 'RESTIC_PASSWORD_FILE=/x', 'restic.env': { link: 'app/a/b' } },
    { context: 'app' },
    ['a/b in app/.dockerignore'],
  ],
  ['a copied file, which stays a link', { 'app/restic.env': { link: '../restic.env' } }, { context: 'app' }, []],
])('sees through a symbolic link that is %s', async (_what, files, build, lines) => {
  expect(await linesToAdd(files, build)).toEqual(lines);
});

it('finds the keys under any name, and leaves samples, scripts and manuals alone', async () => {
  const files = {
    '.dockerignore': 'restic.env',
    '[old] keys': Buffer.from(`\ufeff${KEYS}`, 'utf16le'),
    'a/b/c/prod.recovery': RECOVERY,
    'other/restic.env': '',
    'restic.env.bak': KEYS,
    'restic.env.example': KEYS,
    'backup.sh': `${KEYS}restic backup /data\n`,
    'README.md': `Write this:\n${KEYS}`,
    'empty.env': 'RESTIC_PASSWORD=""\n',
  };
  const lines = ['?old? keys', 'a/b/c/prod.recovery', 'other/restic.env', 'restic.env.bak'];
  expect(await linesToAdd(files)).toEqual(lines.map((line) => `${line} in .dockerignore`));
  expect(await linesToAdd({ ...files, '.dockerignore': ['restic.env', ...lines].join('\n') })).toEqual([]);
});

it('refuses to copy .git if git tracks the keys', async () => {
  const files = { '.dockerignore': 'restic.env', '.git/HEAD': '' };
  const disk = { treeAt, trackedIn: () => new Set(['']) };
  expect([await linesToAdd(files), await linesToAdd(files, {}, { disk })]).toEqual([[], ['.git in .dockerignore']]);
});
