import { beforeEach, expect, it } from 'vitest';

import { containerOfSpec } from '../../../api/index.js';
import { printedIds } from '../../../cli/swarmctl/losses.test-helper.js';
import { TestWorld, workerNode } from '../../../cli/swarmctl/world.test-helper.js';
import { SeededRandom } from '../../../sim/index.js';
import { variablesService } from '../../variables/manager/service.js';
import { valuesIn } from '../../variables/model/env-file.js';

const DEPLOY = 'stack deploy shop --yes --detach --replace-running --file /p/compose.yaml';
const IMPORT = 'stack env import shop --file /p/compose.yaml';

let world: TestWorld;

/** `docker compose config` for a service that reads `KEY` and `MODE`, or for the sample that reads env files. */
function config(args: readonly string[], input: string | undefined): object {
  const valuesOf = (paths: readonly string[]) =>
    new Map(paths.flatMap((path) => [...valuesIn(String(world.terminal.files.get(path) ?? ''))]));
  const sample = input === undefined ? undefined : (JSON.parse(input) as { services: { s: { env_file?: string[] } } });
  if (sample !== undefined)
    return { services: { s: { environment: Object.fromEntries(valuesOf(sample.services.s.env_file ?? [])) } } };
  const given = args.flatMap((word) => /^--env-file=(.*)/.exec(word)?.[1] ?? []);
  const values = valuesOf(given.length > 0 ? given : ['/p/.env']);
  const valueOf = (name: string): string =>
    args.includes('--no-interpolate') ? `\${${name}}` : (world.environment[name] ?? values.get(name) ?? '');
  return {
    name: 'shop',
    services: { web: { image: 'x', environment: { KEY: valueOf('KEY'), MODE: valueOf('MODE') } } },
  };
}

beforeEach(async () => {
  world = new TestWorld();
  await world.putCluster();
  await world.put('node', workerNode('node1', 'alpha'));
  world.extraServices = [...world.extraServices, variablesService({ store: world.store, random: new SeededRandom(7) })];
  const { files } = world.terminal;
  const printed = (args: readonly string[], input: string | undefined): string => {
    if (args.includes('config')) return JSON.stringify(config(args, input));
    return args[0] === 'context' ? 'unix:///run/docker.sock' : '28.2.2';
  };
  world.openDocker = async () => ({
    run: async (args, { input }) => ({ code: 0, out: printed(args, input), err: '' }),
    temporaryFile: (content) => {
      const path = `/lent/${files.size}`;
      files.set(path, Buffer.from(content).toString());
      return path;
    },
    exists: (path) => files.has(path),
    treeAt: () => [],
    trackedIn: () => undefined,
    ignoredIn: () => new Set(),
    deletedIn: () => new Set(),
    filesAt: () => undefined,
    reach: () => expect.unreachable(),
    makeDirectory: () => undefined,
    [Symbol.dispose]: () => undefined,
  });
  world.openEngine = () => ({
    json: async <T>({ path }: { readonly path: string }) => {
      if (path === '/info') return { Swarm: { NodeID: 'node1', Cluster: { ID: 'cluster1' } } } as T;
      return (
        /^\/(images|distribution)/.test(path) ? { Id: 'i', Descriptor: { digest: `sha256:${'1'.repeat(64)}` } } : []
      ) as T;
    },
    stream: () => ReadableStream.from([]),
    [Symbol.dispose]: () => undefined,
  });
});

function write(text: string): void {
  world.terminal.files.set('/p/.env', text.replaceAll(' ', '\n'));
}

async function run(command: string, expected = 0): Promise<string> {
  const { code, out, err } = await world.run(command);
  expect(code, out + err).toBe(expected);
  expect(out + err).not.toContain('sesame');
  return out + err;
}

const deployed = () => containerOfSpec(world.service().spec?.task)?.env.join(' ');

it('refuses a key that was rotated in .env after its import, until it is stored', async () => {
  write('KEY=sesame1 MODE=live');
  await run(DEPLOY);
  await run(IMPORT);
  write('KEY=sesame2 MODE=live');
  const said = await run(DEPLOY, 1);
  expect(said).toMatch(/\.env has a new value for KEY[^]*swarmctl stack env set shop KEY\n/);
  // An import that keeps the stored value does not make the new one known.
  await run(IMPORT);
  await run(DEPLOY, 1);
  await run(`${IMPORT} --replace`);
  await run(DEPLOY);
  expect(deployed()).toBe('KEY=sesame2 MODE=live');
});

it('deploys over a file that is only outdated', async () => {
  write('KEY=sesame1 MODE=live');
  await run(IMPORT);
  await run('stack env set shop MODE=next');
  await run(DEPLOY);
  expect(deployed()).toBe('KEY=sesame1 MODE=next');
  write('KEY=sesame2 MODE=live');
  expect(await run(DEPLOY, 1)).not.toContain('new value for MODE');
});

it('takes what the file had at the first deployment for the placeholder of a variable that was only set', async () => {
  write('KEY=placeholder MODE=live');
  await run('stack env set shop KEY=sesame1');
  await run(DEPLOY);
  await run(DEPLOY);
  write('KEY=sesame2 MODE=live');
  await run(DEPLOY, 1);
});

it("asks once about a developer's own values, and not about those that nothing reads or the shell overrides", async () => {
  write('KEY=sesame1 MODE=live OTHER=1');
  await run(IMPORT);
  write('KEY=sesame1 MODE=test OTHER=2');
  world.environment['MODE'] = 'live';
  await run(DEPLOY);
  delete world.environment['MODE'];
  await run(`${DEPLOY} --lose ${printedIds(await run(DEPLOY, 1))}`);
  await run(DEPLOY);
  expect(deployed()).toBe('KEY=sesame1 MODE=live');
});

it('does not compare .env with another file that was imported in its place', async () => {
  write('KEY=placeholder MODE=test');
  world.terminal.files.set('/p/prod.env', 'KEY=sesame1\nMODE=live');
  await run(`${IMPORT} /p/prod.env`);
  await run(DEPLOY);
  expect(deployed()).toBe('KEY=sesame1 MODE=live');
});
