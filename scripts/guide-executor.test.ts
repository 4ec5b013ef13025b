// The executor of the library's guide, as printed there, with real processes.
import { execFile, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { afterAll, expect, it, onTestFinished, vi } from 'vitest';

import { connect } from '../src/client/index.js';
import { processesWith } from '../src/platform/system/proc.js';

const PATIENTLY = { timeout: 60_000 };

const HOST = `
  import { startNode } from 'swarmkit-ts/node';
  import { shellExecutor } from './executor.ts';
  const node = await startNode({ stateDir: process.argv[2], executor: shellExecutor() });
  process.on('SIGTERM', () => node.close());
  console.log('started');`;

// Below the checkout, the package is found by its own name.
mkdirSync('.tmp', { recursive: true });
const project = mkdtempSync('.tmp/guide-');
const stateDir = mkdtempSync(`${tmpdir()}/guide-`);
afterAll(() => [project, stateDir].forEach((directory) => rmSync(directory, { recursive: true })));

const guide = readFileSync('docs/start/library.md', 'utf8');
const block = (name: string): string => new RegExp(`^// ${name}\\n(.*?)^\`\`\``, 'ms').exec(guide)?.[1] ?? '';
writeFileSync(`${project}/executor.ts`, block('executor.ts'));
writeFileSync(`${project}/host.ts`, HOST);

async function outputOf(code: string): Promise<string> {
  writeFileSync(`${project}/check.ts`, code);
  const run = promisify(execFile)(process.execPath, [`${project}/check.ts`]);
  return (await run.catch((error: { readonly stdout: string }) => error)).stdout;
}

async function startHost(): Promise<ChildProcess> {
  const host = spawn(process.execPath, [`${project}/host.ts`, stateDir], { stdio: ['ignore', 'pipe', 'inherit'] });
  onTestFinished(() => void host.kill('SIGKILL'));
  await once(host.stdout, 'data');
  return host;
}

it('keeps the contract', async () => {
  expect(await outputOf(block('executor.test.ts'))).toMatch(/ pass 1$/m);
});

it('would break it, if it stopped only its shell', async () => {
  const careless = block('executor.ts').replace('kill(-', 'kill(').replace("'close'", "'exit'");
  writeFileSync(`${project}/careless.ts`, careless);
  const output = await outputOf(block('executor.test.ts').replace('./executor.ts', './careless.ts'));
  expect(output).toContain('a task runs until it is stopped: a process of the task has outlived stop');
  expect(output).toContain('after a crash, the next executor stops a task by its handle: a process');
}, 120_000);

it('runs one copy of a task through an update, a pause and a kill of its node, and none after close', async () => {
  const versions = [1, 2].map((version) => `GUIDE_VERSION=${version} in ${stateDir}`);
  const [first = '', second = ''] = versions;
  onTestFinished(() => versions.flatMap(processesWith).forEach((pid) => process.kill(pid, 'SIGKILL')));
  // A copy is a shell and its child.
  const copies = () => versions.map((version) => processesWith(version).length / 2);
  const taskOf = (env: string) => ({
    container: { image: 'sh', args: ['sleep 1000 & wait'], env: [env] },
    restart: { delayMs: 0 },
  });

  const killed = await startHost();
  using client = await connect({ socket: `${stateDir}/swarmd.sock` });
  await client.services.create({ name: 'web', task: taskOf(first) });
  await vi.waitFor(() => expect(copies()).toEqual([1, 0]), PATIENTLY);
  killed.kill('SIGSTOP');
  const updating = client.services.update('web', (spec) => ({ ...spec, task: taskOf(second) }));
  killed.kill('SIGCONT');
  await updating;
  await vi.waitFor(() => expect(copies()).toEqual([0, 1]), PATIENTLY);
  await vi.waitUntil(async () => (await client.services.status('web')).runningTasks === 1, PATIENTLY);

  const orphans = processesWith(second);
  killed.kill('SIGKILL');
  await once(killed, 'exit');
  expect(processesWith(second)).toEqual(orphans);
  const resumed = await startHost();
  await vi.waitFor(() => {
    expect(copies()).toEqual([0, 1]);
    expect(processesWith(second).filter((pid) => orphans.includes(pid))).toEqual([]);
  }, PATIENTLY);

  resumed.kill('SIGTERM');
  await once(resumed, 'exit');
  expect(copies()).toEqual([0, 0]);
}, 180_000);
