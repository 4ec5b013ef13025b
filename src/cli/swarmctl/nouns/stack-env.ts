import { posix } from 'node:path';

import { Option } from 'commander';

import { explainStockLeader, NAMESPACE_LABEL, VariableState, type StackVariable } from '../../../api/index.js';
import { argv, Code, commandLine, cutAt, invalid, oneLine, refusal, SwarmError } from '../../../base/index.js';
import { readPreview } from '../../../features/previews/client/previews.js';
import { judgeSetting } from '../../../features/variables/model/set-checks.js';
import {
  checkVariables,
  differing,
  DOT_ENV,
  envFileText,
  keyOf,
  valueIn,
  variableOf,
  VARIABLES_BYTES_MAX,
} from '../../../features/variables/model/variables.js';
import { repeatedOption, type Noun, type World } from '../program.js';
import { renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';

interface Flags {
  readonly for?: string;
  readonly print?: boolean;
  readonly replace?: boolean;
  readonly all?: boolean;
  readonly file?: readonly string[];
}

/** Whether a variable is deployed, in the table and in JSON. */
const STATE_WORDS: Readonly<Record<VariableState, string>> = {
  [VariableState.UNKNOWN]: 'unknown',
  [VariableState.DEPLOYED]: 'yes',
  [VariableState.NOT_DEPLOYED]: 'no',
  [VariableState.UPDATING]: 'partly',
  [VariableState.UNUSED]: 'unused',
};

const forOption = (description = 'a path under env_file, whose variables are meant (default: .env)'): Option =>
  new Option('--for <path>', description).argParser((path) => posix.normalize(path));

export function addEnvCommands(noun: Noun, world: World): void {
  noun.command<Flags>(
    {
      usage: 'ls <stack>',
      aliases: ['list'],
      description: 'List the stored variables of a stack, and whether they are deployed',
      options: [
        forOption('only those for this file (default: all, and .env with --print)'),
        new Option('--print', 'print them with their values, as an env file'),
      ],
    },
    (session, [stack = ''], flags) => list(session, stack, flags),
  );
  noun.command<Flags>(
    {
      usage: 'set <stack> <variables...>',
      description: 'Store variables, given as NAME=value; NAME alone takes its value from standard input',
      options: [forOption()],
    },
    (session, [stack = '', ...words], flags) => set(session, stack, words, flags),
  );
  noun.command<Flags>(
    {
      usage: 'remove <stack> [names...]',
      aliases: ['rm'],
      description: 'Remove stored variables',
      options: [forOption(), new Option('--all', 'remove all of the stack, or with --for all of that file')],
    },
    (session, [stack = '', ...names], flags) => remove(session, stack, names, flags),
  );
  noun.command<Flags>(
    {
      usage: 'import <stack> [env-file]',
      description:
        "Store the variables of a file, or - for standard input; by default the project's .env and untracked env files",
      options: [
        forOption('the file that it stands for (default: itself if it is under env_file, else .env)'),
        new Option('--replace', 'also replace stored values that differ'),
        repeatedOption('-f, --file <path>', 'Compose file; may be repeated'),
      ],
    },
    (session, [stack = '', path], flags) => importFiles(session, { ...flags, stack, path: path ?? flags.for }, world),
  );
}

/** The file may be outdated, or that of a developer, and a replaced value cannot be brought back. */
async function importFiles(
  session: Session,
  {
    stack,
    path,
    file = [],
    for: target,
    replace,
  }: Flags & { readonly stack: string; readonly path: string | undefined },
  world: World,
): Promise<void> {
  const { variables: stored } = await read(session, stack);
  const { importedVariables } = await import('../stack/import-variables.js');
  const variables = await importedVariables(session, { stack, file, path, target }, world);
  if (variables.length === 0) throw invalid(`${path ?? DOT_ENV} has no variables, so nothing was stored`);
  checkVariables(variables);
  const kept = replace === true ? [] : differing(variables, stored);
  const names = kept.map(({ name }) => name).join(', ');
  if (names !== '')
    session.report.warn(`the stored values of ${names} differ, and stay: to replace them, add --replace`);
  const others = variables.filter((one) => !kept.includes(one));
  await update(session, stack, 'set', others);
}

const explain = explainStockLeader('keep the variables of a stack');

/** A forgotten stack would put a value in its place, and so into the audit log. */
function checkStack(stack: string): void {
  if (stack.includes('=')) throw new UsageError('name the stack first, as in swarmctl stack env set shop NAME=value');
}

async function read(session: Session, stack: string) {
  checkStack(stack);
  return session.variables.readVariables({ stack }, session.call).catch(explain);
}

async function list(session: Session, stack: string, { print = false, for: only }: Flags): Promise<void> {
  const { variables, states } = await read(session, stack);
  const wanted = only ?? (print ? DOT_ENV : undefined);
  const listed = variables
    .map((one, at) => ({ ...one, deployed: STATE_WORDS[states[at] ?? VariableState.UNKNOWN] ?? 'unknown' }))
    .filter(({ file }) => wanted === undefined || file === wanted);
  if (session.flags.json) {
    const objects = listed.map(({ name, file, deployed, value }) => ({
      name,
      file,
      deployed,
      ...(print && { value }),
    }));
    return session.print(renderJson(objects));
  }
  if (print) return session.terminal.write(envFileText(listed));
  const columns = [
    { title: 'Name', weight: 2 },
    { title: 'For', weight: 1 },
    { title: 'Deployed', weight: 1 },
  ];
  const rows = listed.map(({ name, file, deployed }) => [name, file, deployed]);
  return session.print(session.table(columns, rows));
}

async function set(session: Session, stack: string, words: readonly string[], flags: Flags): Promise<void> {
  const variables = await given(session, words, flags.for ?? DOT_ENV);
  // The messages below quote the names, and a wrong one may be a misplaced value.
  checkVariables(variables);
  const setting = { stack, variables, isFileGiven: flags.for !== undefined };
  const { obstacles, warnings } = judgeSetting(setting, await read(session, stack));
  if (obstacles.length > 0) {
    throw refusal(`nothing was stored: ${obstacles.join('; ')}; to store it for ${DOT_ENV}, add --for ${DOT_ENV}`);
  }
  for (const warning of warnings) session.report.warn(warning);
  await update(session, stack, 'set', variables);
}

async function given(session: Session, words: readonly string[], file: string): Promise<StackVariable[]> {
  const pairs = words.map((word) => cutAt(word, '='));
  if (words.every((word) => word.includes('='))) return pairs.map(([name, value]) => variableOf(file, name, value));
  if (words.length > 1) throw new UsageError('write NAME=value, or one NAME alone with its value on standard input');
  if (session.terminal.isInputTyped) await session.report.note('type the value, and then Enter and Ctrl-D');
  const value = valueIn(await session.terminal.readInput(VARIABLES_BYTES_MAX));
  if (value === '') throw invalid('standard input is empty, so nothing was stored: for an empty value, write NAME=');
  return words.map((name) => variableOf(file, name, value));
}

async function remove(session: Session, stack: string, names: readonly string[], flags: Flags): Promise<void> {
  const { all = false, for: file = DOT_ENV } = flags;
  if (all === names.length > 0 || names.some((name) => name.includes('=')))
    throw new UsageError('give either the names of the variables, or --all');
  const stored = (await read(session, stack)).variables.filter((one) => one.file === (flags.for ?? one.file));
  const named = names.map((name) => variableOf(file, name));
  const unknown = named.find((one) => !stored.map(keyOf).includes(keyOf(one)));
  if (unknown !== undefined) {
    const see = commandLine(argv`swarmctl stack env ls ${stack}`);
    throw new SwarmError(Code.NOT_FOUND, `stack ${stack} has no variable ${unknown.name} for ${file}: see ${see}`);
  }
  await update(session, stack, 'remove', all ? stored : named);
}

async function update(
  session: Session,
  stack: string,
  verb: 'set' | 'remove',
  variables: StackVariable[],
): Promise<void> {
  await session.variables.updateVariables({ stack, [verb]: variables }, session.call).catch(explain);
  const done = verb === 'set' ? `stored in the swarm for ${stack}` : `removed from the swarm for ${stack}`;
  const names = variables.map(({ name, file }) => (file === DOT_ENV ? name : `${name} (${file})`));
  const result = variables.length === 0 ? 'nothing was changed' : oneLine(`${done}: ${names.join(', ')}`);
  if (session.flags.json) await session.print(renderJson(variables.map(({ name, file }) => ({ name, file }))));
  else await session.report.result(result, { isOutput: true });
  if (variables.length === 0) return;
  const filters = { labels: { [NAMESPACE_LABEL]: stack } };
  const { services } = await session.control.listServices({ filters }, session.call);
  const flags = (await readPreview(session, stack)) === undefined ? [] : ['--preview', 'DURATION'];
  const deploy = commandLine([...argv`swarmctl stack deploy ${stack}`, ...flags]);
  await session.report.note(
    services.length > 0 ? `to apply the change, run:\n  ${deploy}` : `note: stack ${stack} is not deployed`,
  );
}
