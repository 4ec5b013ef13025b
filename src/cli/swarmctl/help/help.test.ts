import { expect, it } from 'vitest';

import { LABELS } from '../../../features/labels/model/list.js';
import { TestWorld } from '../world.test-helper.js';
import { EXAMPLES } from './examples.js';

function atTerminal(command: string) {
  const world = new TestWorld();
  world.terminal.columns = 80;
  return world.run(command);
}

const tooWide = (text: string): readonly string[] => text.split('\n').filter((line) => line.length > 80);

it.each(['', 'help', '-h', '--help'])('"swarmctl %s" fits one screen, and names every noun', async (command) => {
  const { out, err } = await atTerminal(command);
  const screen = out + err;
  expect(screen.split('\n').length).toBeLessThanOrEqual(24);
  expect(tooWide(screen)).toEqual([]);
  const [, list = ''] = (await new TestWorld().run('--help')).out.split('\nCommands:');
  const nouns = list.match(/(?<=^ {2})\w+/gm) ?? [];
  expect(nouns).toContain('extension');
  expect(screen.match(/\w+/g)).toEqual(expect.arrayContaining(nouns));
});

it.each(Object.keys(EXAMPLES))('the help of %s ends with examples that fit the screen', async (command) => {
  const [, examples = ''] = (await atTerminal(`help ${command}`)).out.split('\nExamples:\n');
  expect(examples).toContain(`  swarmctl ${command}`);
  expect(tooWide(examples)).toEqual([]);
});

it('shows one name for a flag to people, and all to programs', async () => {
  expect((await atTerminal('stack rollback --help')).out).not.toContain('--dry-run');
  expect((await new TestWorld().run('stack rollback --help')).out).toMatch(/^ {2}--dry-run +same as --plan$/m);
});

it('has topics that fit the screen, and name only labels that exist', async () => {
  const { out } = await atTerminal('help labels');
  const named = out.match(/com\.swarmkit\.[\w.-]+/g) ?? [];
  expect(named).toContain('com.swarmkit.backup');
  expect(named.filter((label) => !LABELS.has(label))).toEqual([]);
  expect(tooWide(out + (await atTerminal('help compose')).out)).toEqual([]);
});

it.each([
  ['up -d', 'swarmctl stack deploy STACK'],
  ['--context prod deploy', 'swarmctl stack deploy'],
  ['help up', 'swarmctl stack deploy STACK'],
  ['stack down shop', 'swarmctl stack rm STACK'],
  ['doctor', 'swarmctl cluster doctor'],
  ['backup', 'swarmctl data backup for volumes'],
  ['restore', "'restore' (see swarmctl data restore"],
  ['volume restore pg', 'swarmctl data restore'],
  ['rollback', 'swarmctl stack rollback'],
  ['svc exec web', 'swarmctl stack exec STACK SERVICE'],
  ['stak', 'Did you mean stack?'],
  ['stack deploy', 'for example: swarmctl stack deploy shop'],
  ['stack deploy shop --build', 'always builds'],
  ['stack deploy shop --dry-run --print', 'cannot be used with'],
  ['volume ls', 'swarmctl data ls'],
])('answers the guess "%s"', async (guess, hint) => {
  expect((await atTerminal(guess)).err).toContain(hint);
});

it.each([
  ['stack logs -n 5 shop', 'stack shop not found'],
  ['stack logs -fn5 shop', 'stack shop not found'],
  ['stack logs -n shop web', 'stack shop not found'],
  ['task logs --since 1h -n 5', 'task 5 not found'],
])('tells the number of lines from an operand in "%s"', async (command, error) => {
  expect((await atTerminal(command)).err).toContain(error);
});
