import { expect, it } from 'vitest';

import { problemsOf } from './check-docs.mjs';

const option = (long: string, required = false) => ({ long, short: undefined, required });
const create = { names: ['create'], options: [option('--name', true)], commands: [] };
const program = { names: ['swarmctl'], options: [option('--json')], commands: [create] };
const known = { programs: [program], scripts: { test: '' } };

const check = (text: string): readonly string[] => problemsOf('docs/internals/testing.md', text, known);

it('finds nothing wrong with what is there', () => {
  const page = `
[a](testing.md#when-a-test-fails), [b](../../README.md), [c](https://example.com/x), [d](../../test)
\`scripts/check-docs.mjs\`, \`testdata/releases/VERSION\`, \`src/store/*.ts\`, \`--json\`, \`docker run --rm x\`
\`\`\`console
$ sudo swarmctl --json create --name web | cat    # --not-looked-at
swarmctl prints this
\`\`\`
`;
  expect(check(page)).toEqual([]);
});

it.each([
  ['a link', '[a](gone.md)', 'the link gone.md leads nowhere'],
  ['an anchor', '[a](testing.md#gone)', 'the link testing.md#gone leads nowhere'],
  ['a file', '`src/gone.ts`', 'there is no src/gone.ts'],
  ['a command', '`swarmctl destroy`', '"swarmctl" has no command destroy'],
  ['a flag', '```sh\nX=1 swarmctl create \\\n  --gone\n```', '"swarmctl create" has no flag --gone'],
  ['a flag by itself', '`--gone`', 'none of our programs has a flag --gone'],
  [
    'the version of a Compose file',
    '```yaml\nservices:\n```',
    'a Compose file lacks version: "3.8", which the docker CLI 20.10 needs',
  ],
  ['a script', '`npm run gone`', 'there is no "npm run gone"'],
])('finds %s that is not there', (_kind, text, problem) => {
  expect(check(text)).toEqual([`docs/internals/testing.md: ${problem}`]);
});
