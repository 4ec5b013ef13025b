import { expect, it } from 'vitest';

import { envFileText, variableOf } from '../../variables/model/variables.js';
import { variableLosses } from './handback-variables.js';

function losses(value: string, texts: Readonly<Record<string, string>>, file = '.env'): string[] {
  const files = { stack: 'shop', hostname: 'w1', texts: new Map(Object.entries(texts)) };
  return variableLosses([variableOf(file, 'KEY', value)], files).map(
    ({ text, remedyCommand }) => `${text}: ${remedyCommand}`,
  );
}

it.each([
  ['KEY=a#b # comment', 'a#b'],
  ['export KEY = a b \r\nOTHER=1', 'a b'],
  ["KEY='a$b \\n'", 'a$b \\n'],
  ['KEY="a\\n\\"b\\" $$c"', 'a\n"b" $c'],
  ['PW=x\nKEY=db://${PW}@$PW', 'db://x@x'],
  ['KEY=old\nOTHER="\nKEY=inner\n"\nKEY=new', 'new'],
  ['KEY=', ''],
  [envFileText([variableOf('.env', 'KEY', 'a\\b"$c\r\n')]), 'a\\b"$c\r\n'],
])('finds the stored value in %j', (text, value) => {
  expect(losses(value, { '.env': text })).toEqual([]);
});

it.each(['KEY=old', '# KEY=secret', '', 'KEY=${UNSET}'])(
  'names a variable that differs in %j, and no value',
  (text) => {
    expect(losses('secret', { '.env': text })).toEqual([
      '.env on w1 lacks the stored value of KEY, so Compose would start with another one: swarmctl stack env ls shop --print',
    ]);
  },
);

it('compares a file under env_file, which may refer to .env', () => {
  expect(losses('x', { '.env': 'PW=x', 'app.env': 'KEY=$PW' }, 'app.env')).toEqual([]);
  expect(losses('x', { '.env': 'KEY=x' }, 'app.env')).toEqual([expect.stringMatching(/^app.env .* --for app.env$/)]);
});
