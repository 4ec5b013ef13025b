import { expect, it } from 'vitest';

import {
  deadEndsIn,
  findingProblems,
  kindProblems,
  missingFrom,
  oldReleasesIn,
  problemsOf,
  sizeProblems,
} from './check-docs.mjs';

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

it('finds banned phrases in prose, but not in code or within other words', () => {
  expect(check('Mend it. We recommend headroom, and the state is `made anew`.')).toEqual([
    'docs/internals/testing.md: write "fix" instead of "Mend"',
  ]);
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

it('allows release numbers in no source but the migrations', () => {
  const text = '// Up to 0.14.0, and release 0.9. Not 0.5 s, 10.0.5.0, 0.0.0.0 or restic/restic:0.18.0.';
  expect(oldReleasesIn('src/node/node.ts', text)).toHaveLength(2);
  expect(oldReleasesIn('src/migrations/migrate.ts', text)).toEqual([]);
});

it('allows release numbers only on the page about upgrading', () => {
  const text = 'In 0.5.0, and since 0.13. Not 0.5 s, 10.0.5.1, 0.0.0.0, nft 1.0.6 or restic/restic:0.18.1.';
  expect(check(text)).toEqual(
    ['0.5.0', '0.13'].map((release) => expect.stringContaining(`"${release}" belongs in docs/operate/upgrade.md`)),
  );
  expect(problemsOf('docs/operate/upgrade.md', text, known)).toEqual([]);
});

it.each([
  ['see docs/internals/testing.md', undefined],
  ['see docs/internals/testing.md#when-a-test-fails', undefined],
  ['as docs/internals/testing.md says ("When a test fails"), run "npm test"', undefined],
  ['see docs/gone.md', 'docs/gone.md'],
  ['see docs/internals/testing.md#gone', 'docs/internals/testing.md#gone'],
  ['see "Long gone" in docs/internals/testing.md', 'docs/internals/testing.md#long-gone'],
])('follows the message: %s', (message, missing) => {
  expect(deadEndsIn('src/a.ts', message)).toEqual(missing === undefined ? [] : [`src/a.ts: there is no ${missing}`]);
});

it('finds a page that the index lacks', () => {
  const pages = ['docs/start/a.md', 'docs/deploy/a.md'];
  expect(missingFrom('[a](start/a.md)', pages)).toEqual(['docs/README.md: add a link to docs/deploy/a.md']);
});

it('ties the codes of findings to their page', () => {
  const page = '| id | code |\n| --- | --- |\n| `hold` | `on-hold`, `late` (note) |\n\nAlso `stuck`.';
  const rules = ["{ code: 'on-hold', what: 'x' }", "{ code: state === 'failed' ? 'stuck' : 'late' }"];
  const problems = (...sources: string[]): string => findingProblems(page, sources).join();
  expect(problems(...rules, "code === 'late'")).toBe('');
  expect(problems(...rules, "{ code: 'new' }")).toBe('docs/reference/findings.md: describe the code new');
  expect(problems(...rules, "code !== 'lat'")).toBe('docs/reference/findings.md: no finding has the code lat');
  expect(problems(...rules.slice(1))).toBe('docs/reference/findings.md: no finding has the code on-hold');
});

it('ties the stored kinds to their table', () => {
  const page = '| kind | one for each | payload |\n| --- | --- | --- |\n| `com.swarmkit.a` | x | y |';
  const problems = (...sources: string[]): string => kindProblems(page, sources).join();
  const declared = "const A_KIND = 'com.swarmkit.a';";
  expect(problems(declared, "const LABEL = 'com.swarmkit.label';")).toBe('');
  expect(problems(declared, "const KIND = {\n  name: 'com.swarmkit.b-c',")).toBe(
    'docs/internals/formats.md: describe the stored kind com.swarmkit.b-c',
  );
  expect(problems()).toBe('docs/internals/formats.md: no source declares the kind com.swarmkit.a');
});

it('limits the words of all pages together', () => {
  const half = 'word '.repeat(33_000);
  expect(sizeProblems([half, half])).toEqual([]);
  expect(sizeProblems([half, half, 'more'])).toEqual([expect.stringContaining('has 66001 words, and may have 66000')]);
});
