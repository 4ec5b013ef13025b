import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { beforeEach, expect, it, onTestFinished } from 'vitest';
import { ignoredIn, trackedIn } from '../../../platform/local-files/git.js';
import { treeAt } from '../../../platform/local-files/tree.js';
import type { Named, Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { checkIgnoredFiles } from './preview-ignored-files.js';

let root: string;

beforeEach(() => {
  root = realpathSync(mkdtempSync(`${tmpdir()}/ignored-`));
  onTestFinished(() => rmSync(root, { recursive: true }));
  write({
    '.gitignore': 'secrets\nlocal.ini\n.env\nnode_modules\n*.log\n',
    Dockerfile: 'FROM x\nCOPY . /app\n',
    'conf/app.ini': 'a',
    'conf/local.ini': 'a',
    'secrets/key': 'a',
    'node_modules/a/index.js': 'a',
    '.env': 'A=a',
    'empty.log': '',
  });
  shell('git init --quiet && git add .');
  write({ 'new/page.html': 'a' });
});

function write(files: Named<string>): void {
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(`${root}/${path}`), { recursive: true });
    writeFileSync(`${root}/${path}`, content);
  }
}

function shell(script: string): void {
  execFileSync('sh', ['-c', script], { cwd: root });
}

async function refusals(parts: Partial<Project> & Record<string, unknown>, directory = root) {
  const remarks = new Remarks();
  const source = {
    disk: { treeAt, trackedIn, ignoredIn },
    directory,
    home: '/',
    envFiles: [`${root}/.env`],
    read: async (path: string) => (existsSync(path) ? readFileSync(path) : undefined),
    isLegacy: false,
  };
  await checkIgnoredFiles({ name: 'pr-1', services: {}, ...parts }, source, remarks);
  return remarks.obstacles;
}

const mounting = (path: string) => ({
  services: { web: { volumes: [{ type: 'bind' as const, source: `${root}/${path}`, target: '/a' }] } },
});
const building = () => ({ services: { web: { build: { context: root } } } });

it.each([
  ['secrets', 'secrets'],
  ['secrets/key', 'secrets/key'],
  ['conf', 'conf/local.ini'],
  ['.', 'conf/local.ini secrets'],
])('refuses a mount of %s until the printed command has run', async (path, named) => {
  const [refusal = ''] = await refusals(mounting(path));
  const command = /git add .*/.exec(refusal)?.[0] ?? '';
  expect(command).toBe(`git add --force -- ${named}`);
  shell(command);
  expect(await refusals(mounting(path))).toEqual([]);
});

it.each(['conf/app.ini', 'new', 'missing', 'empty.log', '.env', 'node_modules'])(
  'allows a mount of %s',
  async (path) => {
    expect(await refusals(mounting(path))).toEqual([]);
  },
);

it('allows a folder that is never sent', async () => {
  const settings = { 'x-swarmkit-folders': { './secrets': { send: 'never' } } };
  expect(await refusals({ ...mounting('secrets'), ...settings })).toEqual([]);
});

it('allows a project of which git tracks nothing', async () => {
  expect(await refusals(mounting('secrets/key'), `${root}/secrets`)).toEqual([]);
});

it('refuses a build until its ignore list has the printed lines', async () => {
  expect(await refusals(building())).toEqual([expect.stringContaining('.dockerignore: conf/local.ini, secrets. ')]);
  write({ '.dockerignore': 'conf/local.ini\nsecrets\n' });
  expect(await refusals(building())).toEqual([]);
});

it('allows a build that reads no such file', async () => {
  write({ Dockerfile: 'FROM x\nCOPY conf/app.ini new /app/\n' });
  expect(await refusals(building())).toEqual([]);
});
