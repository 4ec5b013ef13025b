import { execFileSync } from 'node:child_process';

import { expect, it } from 'vitest';

import { captionOf, remedy } from './remedy.js';
import { argv, commandLine } from './shell.js';
import { printable } from './text.js';

it('makes one argument of each value', () => {
  expect(argv`swarmctl data move ${['a b', 'c']} --to ${7}`).toEqual([
    'swarmctl',
    'data',
    'move',
    'a b',
    'c',
    '--to',
    '7',
  ]);
});

it('lets no name become a flag', () => {
  expect(commandLine(argv`swarmctl data assign ${['a', '--yes']} --node ${'-n'} --as NEW`)).toBe(
    'swarmctl data assign --node=-n --as NEW -- a --yes',
  );
});

it('quotes a command so that sh reads it back, without a control character', () => {
  const words = ['', "it's", '$(echo M)', 'a\n', '\n\n', '\u001b[31m\t', '\u202e\u009b', '\\n%s', '=ls', '~', 'SECRET'];
  const line = commandLine(['printf', '%s\\0', ...words]);
  expect(printable(line)).toBe(line);
  expect(line).toMatch(/ SECRET$/);
  expect(execFileSync('sh', ['-c', line], { encoding: 'utf8' }).split('\0')).toEqual([...words, '']);
});

it('gives the context only to the program', () => {
  expect(commandLine(argv`swarmctl node rm ${'swarmctl'}`, 'swarmctl --context prod')).toBe(
    'swarmctl --context prod node rm swarmctl',
  );
});

it('joins the steps of a remedy to one line', () => {
  const back = remedy('or go back:', argv`swarmctl stack rollback ${'f a'}`);
  const { steps, action } = remedy(argv`swarmctl node ls`, 'see', argv`top`, 'then correct it', false, back);
  expect(action).toBe("swarmctl node ls; see top, then correct it; or go back: swarmctl stack rollback 'f a'");
  expect(steps.map(captionOf)).toEqual(['run:', 'see:', 'then correct it', 'or go back:']);
});
