// Runs the bundled libraries, as programs import them. Other tests import the modules, which hides a bundler's faults.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, it } from 'vitest';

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

it('loads swarmkit-ts/client', async () => {
  const script = "console.log(typeof (await import('swarmkit-ts/client')).connect)";
  expect(await node('--input-type=module', '--eval', script)).toBe('function\n');
});
