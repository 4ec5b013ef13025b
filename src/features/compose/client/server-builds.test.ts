import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import {
  ComposeContainerSchema,
  ContainerDetailsSchema,
  create,
  type ListBuildFilesRequest,
} from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { buildFilesIn } from '../../../executors/docker/takeovers/build-files.js';
import type { DeployTarget } from '../model/placement.js';
import type { Named, Project } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import type { ProjectDeps } from './compose-cli.js';
import { checkServerBuilds } from './server-builds.js';

const CREATED_MS = Date.UTC(2026, 0, 2);
const COMMITTED = { Dockerfile: 'FROM x\nCOPY . /app\n', 'app.py': 'first' };

interface Situation {
  /** Both add to `COMMITTED`. */
  readonly server: Named<string>;
  readonly checkout?: Named<string>;
}

/** The files that the refusal names. The container mounts `uploads`, has the variable GIVEN, and writes `app.log`. */
async function lackingIn({ server, checkout = {} }: Situation): Promise<string | undefined> {
  const root = mkdtempSync(`${tmpdir()}/builds-`);
  onTestFinished(() => rmSync(root, { recursive: true }));
  for (const [folder, files] of Object.entries({ server, checkout })) {
    for (const [name, text] of Object.entries({ ...COMMITTED, ...files })) {
      const path = `${root}/${folder}/${name}`;
      mkdirSync(dirname(path), { recursive: true });
      writeFileSync(path, text);
      utimesSync(path, 0, CREATED_MS / 1000 + (name === 'app.log' ? 60 : -60));
    }
  }
  const adoptions = {
    listBuildFiles: async (request: ListBuildFilesRequest) => ({ buildFiles: buildFilesIn(request, CREATED_MS) }),
    readEnvFiles: async ({ path }: { readonly path: string }) => ({ envFiles: [{ content: readFileSync(path) }] }),
  };
  const deps = {
    connection: { adoptions, signal: NEVER },
    docker: {
      exists: existsSync,
      trackedIn: () => new Set(Object.keys(COMMITTED)),
      deletedIn: () => new Set(['old.py']),
    },
    machine: { environment: {}, readFile: (path: string) => readFile(path) },
  } as unknown as ProjectDeps;
  const service = { build: { context: `${root}/checkout` } };
  const project: Project = { name: 'shop', services: { web: service } };
  const container = create(ComposeContainerSchema, {
    directory: `${root}/server`,
    composeFiles: [`${root}/server/compose.override.yaml`],
    mounts: [{ type: 'bind', source: `${root}/server/uploads` }],
  });
  const details = create(ContainerDetailsSchema, { variables: { GIVEN: 'digest' } });
  const matches = [{ namedService: { name: 'web', service, project }, container, details }];
  const deployTarget: DeployTarget = {
    directory: `${root}/checkout`,
    nodeId: 'alpha',
    architecture: 'x86_64',
    hostnames: new Map(),
    services: [],
    records: [],
    nodes: [],
  };
  const remarks = new Remarks();
  await checkServerBuilds(deps, { project, matches }, deployTarget, remarks);
  return /with (.*) in alpha:/.exec(remarks.losses[0]?.loss.text ?? '')?.[1];
}

it.each<[string, Situation]>([
  ['conf/local.py', { server: { 'conf/local.py': 'DB=prod' } }],
  ['.env', { server: { '.env': 'GIVEN=1\r\nexport DB = prod\r\n' } }],
  ['.env.production', { server: { '.env.production': 'DB=prod' }, checkout: { '.env.production': 'DB=test' } }],
])('names the loss of %s, which only the server has built into the image', async (path, situation) => {
  expect(await lackingIn(situation)).toBe(path);
});

it.each<[string, Situation]>([
  [
    'another version of a file',
    { server: { 'dist/app.js': '1' }, checkout: { 'app.py': 'second', 'dist/app.js': '2' } },
  ],
  ['a file that git has deleted', { server: { 'old.py': 'x' } }],
  ['a file that the ignore list excludes', { server: { notes: 'x' }, checkout: { '.dockerignore': 'notes' } }],
  ['a file that no COPY reads', { server: { notes: 'x' }, checkout: { Dockerfile: 'FROM x\nCOPY app.py /\n' } }],
  ['a file that is newer than the container', { server: { 'app.log': 'x' } }],
  ['mounted files and Compose files', { server: { 'uploads/cat': 'x', 'compose.override.yaml': 'x' } }],
  ['generated files', { server: { 'node_modules/a/index.js': 'x', '__pycache__/app.pyc': 'x' } }],
  ['an env file whose variables the container has', { server: { '.env': '# DB=prod\nGIVEN=1' } }],
  ['a copied env file', { server: { '.env': 'DB=prod' }, checkout: { '.env': 'DB=prod' } }],
])('finds no loss in %s', async (_, situation) => {
  expect(await lackingIn(situation)).toBeUndefined();
});
