import { expect, it } from 'vitest';

import { envFileText, variableOf } from '../../variables/model/variables.js';
import { variableWarnings } from './handback-variables.js';

function warnings(value: string, texts: Readonly<Record<string, string>>, file = '.env'): string[] {
  const files = { stack: 'shop', hostname: 'w1', texts: new Map(Object.entries(texts)) };
  return variableWarnings([variableOf(file, 'KEY', value)], files);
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
  expect(warnings(value, { '.env': text })).toEqual([]);
});

it.each(['KEY=old', '# KEY=secret', '', 'KEY=${UNSET}'])(
  'names a variable that differs in %j, and no value',
  (text) => {
    expect(warnings('secret', { '.env': text })).toEqual([
      '.env on w1 lacks the stored value of KEY: before you start Compose, append the output of swarmctl stack env ls shop --print',
    ]);
  },
);

it('compares a file under env_file, which may refer to .env', () => {
  expect(warnings('x', { '.env': 'PW=x', 'app.env': 'KEY=$PW' }, 'app.env')).toEqual([]);
  expect(warnings('x', { '.env': 'KEY=x' }, 'app.env')).toEqual([expect.stringMatching(/^app.env .* --for app.env$/)]);
});
