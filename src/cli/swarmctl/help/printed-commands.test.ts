import { globSync, readFileSync } from 'node:fs';

import { parseSync, Visitor } from 'rolldown/utils';
import { expect, it } from 'vitest';

import { NEVER } from '../../../base/index.js';
import { swarmctlProgram } from '../commands.js';
import { processWorld } from '../process-world.js';
import { FakeTerminal } from '../terminal.test-helper.js';
import { COMPOSE_COMMANDS } from './compose-commands.js';
import { EXAMPLES, examplesOf } from './examples.js';
import { OVERVIEW } from './topics.js';

/** Stands for what a template inserts. */
const VALUE = 'VALUE';

/** Expressions that hold the program's name, with the user's context. */
const PROGRAM = /^(\w+\.)*(command|swarmctl)$/;

const WORLD = { ...processWorld(NEVER), environment: {} };
const NOUNS = swarmctlProgram(WORLD).tree.commands.flatMap(({ names }) => names);
const IN_SENTENCE = new RegExp(
  `swarmctl((?: --context \\w+)? (?:help|${NOUNS.join('|')})\\b.*?)(?=[,;:.](?:\\s|$)|["()]| swarmctl|$)`,
  'gm',
);

/** Why swarmctl refuses a command line. A line that it accepts ends where it would connect. */
async function refusalOf(line: string): Promise<string> {
  const terminal = new FakeTerminal();
  const dial = (): never => {
    throw new Error('parsed');
  };
  const code = await swarmctlProgram({ ...WORLD, terminal, dial, dialContext: dial }).run(line.trim().split(/ +/));
  return code === 0 || terminal.err === 'swarmctl: parsed\n' ? '' : terminal.err.trim();
}

/** The commands in a source file: whole ones that `argv` builds, and those that a sentence mentions. */
function commandsIn(file: string, source: string): readonly { line: string; isWhole: boolean }[] {
  const found: { line: string; isWhole: boolean }[] = [];
  const mention = (text: string): void => {
    for (const [, line = ''] of text.matchAll(IN_SENTENCE)) found.push({ line, isWhole: false });
  };
  new Visitor({
    Literal: ({ value }) => mention(String(value)),
    TemplateLiteral({ quasis, expressions, start }) {
      const values = expressions.map((one) => (PROGRAM.test(source.slice(one.start, one.end)) ? 'swarmctl' : VALUE));
      const text = quasis.map(({ value }, at) => `${value.cooked}${values[at] ?? ''}`).join('');
      const isWhole = source.endsWith('argv', start) && !source.endsWith('...argv', start);
      if (isWhole && /^swarmctl [^-]|^swarmctl --context/.test(text))
        found.push({ line: text.slice('swarmctl'.length), isWhole });
      else mention(text);
    },
  }).visit(parseSync(file, source).program);
  return found;
}

async function problemsIn(file: string, source: string): Promise<readonly string[]> {
  const problems: string[] = [];
  for (const { line, isWhole } of commandsIn(file, source)) {
    const refusal = await refusalOf(line);
    // A placeholder can be a verb, or a flag at the end. A sentence can leave out operands, and can go on.
    const isOpen =
      /'[A-Z]+'/.test(refusal) || (line.endsWith(VALUE) && line.includes(' --') && refusal.includes('too many'));
    const isWrong = isWhole ? refusal !== '' : /unknown (command|option)/.test(refusal);
    if (isWrong && !isOpen) problems.push(`${file}:${line}: ${refusal}`);
  }
  return problems;
}

it.each([
  ...Object.keys(EXAMPLES).flatMap((name) => examplesOf([name]).map(({ line }) => line.replace('swarmctl ', ''))),
  ...COMPOSE_COMMANDS.map(([, ours]) => ours.replace(/ #.*/, '')),
  ...(OVERVIEW.match(/(?<=^ {2})\w+ \w.*?(?= {2})/gm) ?? []),
])('the example "%s" parses', async (line) => {
  expect(await refusalOf(line)).toBe('');
});

it('every command that a message or a finding prints parses', { timeout: 120_000 }, async () => {
  const problems: string[] = [];
  for (const file of globSync('src/**/*.{ts,tsx}').filter((name) => !/\.(test|gen)/.test(name))) {
    const source = readFileSync(file, 'utf8');
    if (/swarmctl[ }]|command\} /.test(source)) problems.push(...(await problemsIn(file, source)));
  }
  expect(problems).toEqual([]);
});

it.each([
  ['argv`swarmctl stack deploy`', 'missing required argument'],
  ["'see swarmctl service why swarm-proxy'", "unknown command 'why'"],
  ['`run ${session.command} stack rm ${stack} --gone, and wait`', "unknown option '--gone'"],
])('that check finds the mistake in %s', async (source, mistake) => {
  expect(await problemsIn('a.ts', source)).toEqual([expect.stringContaining(mistake)]);
});
