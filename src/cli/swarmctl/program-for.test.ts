import { expect, it } from 'vitest';

import { NEVER } from '../../base/index.js';
import { swarmctlProgram } from './commands.js';
import { processWorld } from './process-world.js';
import { programFor } from './program-for.js';
import type { Program } from './program.js';
import { FakeTerminal } from './terminal.test-helper.js';

const WORLD = processWorld(NEVER);

function nounsOf({ tree }: Program): readonly string[] {
  return tree.commands.flatMap(({ names }) => names.slice(0, 1)).filter((name) => name !== 'help');
}

it.each([
  ['node ls', 'node'],
  ['--context shop stack deploy shop', 'stack'],
  ['--socket=/run/a.sock -s node service ls', 'service'],
])('builds only the noun of "%s"', async (line, noun) => {
  expect(nounsOf(await programFor(line.split(' '), WORLD))).toEqual([noun]);
});

it.each([
  '--help node',
  'help data',
  'completion bash',
  'node --help',
  'stack env --help',
  'node join-token',
  'data ls --what',
  'task',
  'nod ls',
  '--context',
])('answers "%s" as the whole program does', async (line) => {
  const args = line.split(' ');
  const [own, whole] = [new FakeTerminal(), new FakeTerminal()];
  const code = await (await programFor(args, { ...WORLD, terminal: own })).run(args);
  expect(code).toBe(await swarmctlProgram({ ...WORLD, terminal: whole }).run(args));
  expect(own.out + own.err).not.toBe('');
  expect([own.out, own.err]).toEqual([whole.out, whole.err]);
});

it('names a verb of another noun in a hint', async () => {
  const terminal = new FakeTerminal();
  const args = ['node', 'doctor'];
  await (await programFor(args, { ...WORLD, terminal })).run(args);
  expect(terminal.err).toContain('see swarmctl cluster doctor');
});
