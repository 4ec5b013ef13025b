import { mkdir, readFile, symlink, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';

import { beforeAll, expect, it } from 'vitest';

import { contextFiles } from '../../../src/features/compose/model/build-context.js';
import { readIgnoreList } from '../../../src/features/compose/model/ignore-list.js';
import type { LocalFile } from '../../../src/features/compose/model/project-disk.js';
import { treeAt } from '../../../src/platform/local-files/tree.js';
import { runCommand, words } from '../../support/engines/docker-cli.js';
import { MACHINES, startMachine } from '../../support/installation/machines.js';
import { STEP_TIMEOUT_MS } from '../../support/lab/journey.js';
import { useLab } from '../../support/lab/lab.js';
import { NEWEST_CLI, NEWEST_PLUGINS, requires } from '../../support/runner/requirements.js';

const FILES = words('restic.env a.log env/x src/main src/keys/restic.env src/keys/a.log [old]');
const LONG = { timeout: STEP_TIMEOUT_MS };

requires({ ...MACHINES, newestClients: true })("BuildKit's reading of ignore lists", () => {
  const lab = useLab();
  let env: Record<string, string>;

  beforeAll(async () => {
    const { dockerd } = await startMachine(lab, await lab.network(), 'builder');
    const home = lab.makeDirectory();
    await symlink(NEWEST_PLUGINS, `${home}/cli-plugins`);
    env = { DOCKER_CONFIG: home, DOCKER_HOST: `unix://${dockerd.socketPath}` };
  }, STEP_TIMEOUT_MS);

  async function folderWith(files: Record<string, string>): Promise<string> {
    const folder = lab.makeDirectory();
    for (const [name, text] of Object.entries(files)) {
      await mkdir(dirname(`${folder}/${name}`), { recursive: true });
      await writeFile(`${folder}/${name}`, text);
    }
    return folder;
  }

  const contextWith = (list: string) =>
    folderWith({ ...Object.fromEntries(FILES.map((name) => [name, name])), '.dockerignore': list });
  const namesOf = (files: readonly LocalFile[] = []) => FILES.filter((name) => files.some(({ path }) => path === name));

  async function built(flags: string): Promise<readonly string[]> {
    const result = lab.makeDirectory();
    const args = words(`buildx build --quiet --output ${result} ${flags}`);
    const { code, stderr } = await runCommand(NEWEST_CLI, args, { env, timeoutMs: STEP_TIMEOUT_MS });
    expect(code, stderr).toBe(0);
    return namesOf(treeAt(result, () => false));
  }

  /** The files that BuildKit copies, and those that we expect it to. */
  async function compared(list: string): Promise<readonly (readonly string[])[]> {
    const directory = await contextWith(list);
    const { text: ignoreList } = await readIgnoreList(directory, undefined, (path) => readFile(path));
    await writeFile(`${directory}/Dockerfile`, 'FROM scratch\nCOPY . /\n');
    return [await built(directory), namesOf(contextFiles({ treeAt }, { directory, ignoreList, sources: ['.'] }))];
  }

  it.each([
    '*env/**',
    '../restic.env\n/../a.log',
    '*\n![a-z]*',
    '*.env\n![q-s]estic.env',
    '**/*.en[vw]\n?old?',
    '*\n!src\nsrc/keys',
    '*\n!src/**\nsrc/keys',
    'src\n!src/keys\nsrc',
    'src\n!**/*.env\nsrc/keys/restic.env',
    '\ufeff /src/keys/ \r\n#a.log\r\nRESTIC.ENV',
  ])('is ours for %j', LONG, async (list) => {
    const [copied, expected] = await compared(list);
    expect(expected).toEqual(copied);
  });

  it.each(['**.env', '*\n![^x]*\nrestic.env', '\\[old\\]', 'src\n!**/*.env\nsrc/keys'])(
    'copies no file that we take for ignored by %j',
    LONG,
    async (list) => {
      const [copied = [], expected] = await compared(list);
      expect(expected).toEqual(expect.arrayContaining([...copied]));
    },
  );

  it("takes an additional context's own list, and not that of the Dockerfile", LONG, async () => {
    const web = await folderWith({
      Dockerfile: 'FROM scratch\nCOPY --from=root . /\n',
      'Dockerfile.dockerignore': '*',
    });
    const copied = await built(`--build-context root=${await contextWith('restic.env')} ${web}`);
    expect(copied).toEqual(FILES.filter((name) => name !== 'restic.env'));
  });
});
