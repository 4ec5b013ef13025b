// Runs the bundled libraries, as programs import them. Other tests import the modules, which hides a bundler's faults.
import { execFile } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { promisify } from 'node:util';
import { build } from 'rolldown';
import { expect, it, onTestFinished } from 'vitest';

async function node(...args: readonly string[]): Promise<string> {
  return (await promisify(execFile)(process.execPath, args)).stdout;
}

it('runs a cluster with swarmkit-ts/simulation', async () => {
  expect(await node('examples/simulate.ts')).toMatch(/all replicas run on other machines\n$/);
});

it('refuses an old Node.js before the simulation uses what that lacks', async () => {
  const script = `
    Object.defineProperty(process.versions, 'node', { value: '20.20.0' });
    delete Set.prototype.union;
    await import('swarmkit-ts/simulation').catch((error) => console.log(error.message));`;
  expect(await node('--input-type=module', '--eval', script)).toMatch(/^the simulation needs Node.js 24 or later/);
});

it('has one ClientError in all that it exports', async () => {
  const script = `
    const { ClientError } = await import('swarmkit-ts/client');
    const { SimCluster, simulatedClient } = await import('swarmkit-ts/simulation');
    const embedded = await import('swarmkit-ts/node');
    const cluster = new SimCluster({ seed: 1 });
    cluster.addManager();
    const errors = [embedded.startNode({}), cluster.wait(simulatedClient(cluster).services.get('none'))];
    const areOurs = await Promise.all(errors.map((call) => call.catch((error) => error instanceof ClientError)));
    console.log(embedded.ClientError === ClientError, ...areOurs);`;
  expect(await node('--input-type=module', '--eval', script)).toBe('true true true\n');
});

it('prints a few short lines for an error that nobody catches', async () => {
  const script = "await (await import('swarmkit-ts/node')).startNode({});";
  const printed = await node('--input-type=module', '--eval', script).catch((error: Error) => error.message);
  expect(printed).toContain('stateDir');
  expect(printed.length).toBeLessThan(3_000);
});

it('runs modules in threads, updates them and loses a node with examples/own-executor.ts', async () => {
  const output = await node('examples/own-executor.ts');
  expect(output).toMatch(/^version 1 runs on a, b, c\nversion 2 runs on .*\n/);
  expect(output).toContain('  log: hello from version 1 in slot 3\n');
  expect(output).toMatch(/\nnode c is gone\nversion 2 runs on [ab], [ab], [ab]\n$/);
});

it('keeps the contract of executors with that of examples/own-executor.ts', async () => {
  const script = `
    import { checkExecutor } from 'swarmkit-ts/node';
    import { threadExecutor } from './examples/own-executor.ts';
    const module = (source) => ({ configs: () => ({ 'main.mjs': Buffer.from(source) }) });
    const examples = { runs: module('setInterval(() => {}, 1000)'), completes: module(';'), fails: module('throw 1') };
    await checkExecutor({ ...examples, create: threadExecutor, cannotStart: {}, timeoutMs: 60_000 });
    console.log('kept');`;
  expect(await node('--input-type=module', '--eval', script)).toBe('kept\n');
});

it('embeds nodes that print nothing, take no signals, and let the process end', async () => {
  const { stdout, stderr } = await promisify(execFile)(process.execPath, ['test/support/installation/guest.ts']);
  expect({ stdout, stderr }).toEqual({ stdout: 'the process ends by itself\n', stderr: '' });
});

it('loads swarmkit-ts/client', async () => {
  const script = "console.log(typeof (await import('swarmkit-ts/client')).connect)";
  expect(await node('--input-type=module', '--eval', script)).toBe('function\n');
});

it.each(['esm', 'cjs'] as const)("runs from a user's bundle in the format %s, far from the package", async (format) => {
  const directory = mkdtempSync(`${tmpdir()}/bundled-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const file = `${directory}/app.${format === 'esm' ? 'mjs' : 'cjs'}`;
  // As with esbuild, CommonJS has no `import.meta`.
  const define = format === 'cjs' ? { 'import.meta.url': 'undefined' } : {};
  const input = 'test/support/installation/bundled-app.ts';
  // tsconfig.json would lead to the sources.
  await build({
    input,
    tsconfig: false,
    platform: 'node',
    transform: { define },
    output: { file, format, codeSplitting: false },
  });
  const { version } = JSON.parse(readFileSync('package.json', 'utf8')) as { readonly version: string };
  const [running, refusal] = (await node(file, `${directory}/state`)).split('\n');
  expect([running?.split('+')[0], refusal]).toEqual([version, expect.stringContaining('mark swarmkit-ts as external')]);
});

it("says that the README's program needs a newer Node.js, in a syntax that an old one knows", () => {
  const [, program] = /^```ts\n(.*?)^```/ms.exec(readFileSync('README.md', 'utf8')) ?? [];
  expect(program).toContain('startNode(');
  expect(program).not.toMatch(/\busing\b/);
});
