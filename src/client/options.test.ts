import { expect, it } from 'vitest';

import { checkOptions } from './options.js';

it.each([
  [
    'source',
    { stack: 'shop', composeFile: 'a.yaml' },
    'source: there is no option composeFile, only stack, composeFiles,',
  ],
  ['source', { stack: 'shop', stackFiles: 'a.yaml' }, 'source: stackFiles must be a list of strings'],
  ['source', 'shop', 'source: give an object with some of stack,'],
  ['deploy', { timeoutMs: '10m' }, 'deploy: timeoutMs must be a number'],
  ['deploy', { dryRun: true }, 'deploy: there is no option dryRun'],
  ['connect', { contxt: 'prod' }, 'connect: there is no option contxt'],
] as const)('refuses as %s %j', (of, given, text) => {
  expect(() => checkOptions(of, given)).toThrow(
    expect.objectContaining({ code: 'refused', message: expect.stringContaining(text) }),
  );
});

it('takes an undefined option for an absent one', () => {
  expect(() => checkOptions('connect', { socket: undefined, context: 'prod' })).not.toThrow();
});
