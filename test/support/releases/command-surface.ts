import { fileURLToPath } from 'node:url';

import { runCommand, type CommandResult } from '../engines/docker-cli.js';
import { swarmctlInside } from '../lab/swarmctl.js';

const PROGRAMS = ['swarmd', 'swarmctl', 'swarm-rafttool'];

/** Maximum number of programs that run at the same time. */
const RUNNING_MAX = 4;
/** A command that accepts this many operands accepts any number. */
const OPERANDS_MAX = 4;

const HELP = { timeoutMs: 60_000 };

/** The content of a command's help text. */
interface Help {
  readonly items: readonly string[];
  readonly subcommands: readonly string[];
}

/**
 * All commands, aliases, numbers of operands, flags, choices and defaults in the programs' help, one per line:
 * `swarmctl node ls --format choice json`.
 */
export async function commandSurface(): Promise<readonly string[]> {
  const items: string[] = [];
  let commands = PROGRAMS;
  while (commands.length > 0) {
    const found: Help[] = [];
    for (let at = 0; at < commands.length; at += RUNNING_MAX) {
      found.push(...(await Promise.all(commands.slice(at, at + RUNNING_MAX).map(askForHelp))));
    }
    items.push(...found.flatMap((help) => help.items));
    commands = found.flatMap(({ subcommands }) => subcommands);
  }
  return items;
}

async function askForHelp(command: string): Promise<Help> {
  const [program = '', ...words] = command.split(' ');
  const { code, stdout, stderr } = await run(program, [...words, '--help']);
  if (code !== 0) throw new Error(`${command} --help: exit code ${code}\n${stderr}`);
  const rows = rowsOf(stdout);
  const names = rows.filter(({ isCommand }) => isCommand).map(({ text }) => /^\S+/.exec(text)?.[0].split('|') ?? []);
  const flags = rows.filter(({ text }) => text.startsWith('-')).flatMap(({ text }) => flagItems(text));
  const isGroup = names.length > 0;
  return {
    items: [...names.flat(), ...flags, ...(isGroup ? ['with 0 operands'] : operandItems(stdout))].map(
      (item) => `${command} ${item}`,
    ),
    subcommands: names.flatMap(([name]) => (name === undefined || name === 'help' ? [] : [`${command} ${name}`])),
  };
}

/** swarmctl has most of the commands, so it runs in this process. Separate processes would take half a minute. */
function run(program: string, args: readonly string[]): Promise<CommandResult> {
  if (program === 'swarmctl') return swarmctlInside(args);
  return runCommand(fileURLToPath(new URL(`../../../bin/${program}`, import.meta.url)), args, HELP);
}

/** The entries in the lists of a help text, each on one line. */
function rowsOf(help: string): readonly { readonly isCommand: boolean; readonly text: string }[] {
  let isCommand = false;
  const rows: { isCommand: boolean; text: string }[] = [];
  for (const line of help.split('\n')) {
    const last = rows.at(-1);
    if (/^\S.*:$/.test(line)) isCommand = /commands:$/i.test(line);
    else if (/^ {2}\S/.test(line)) rows.push({ isCommand, text: line.trim() });
    else if (/^ {3,}\S/.test(line) && last !== undefined) last.text += ` ${line.trim()}`;
  }
  return rows;
}

/** Parses a row such as `-f, --format <format>  how to print (default: "table") (choices: "table", "json")`. */
function flagItems(row: string): readonly string[] {
  const [, names = '', value = ''] = /^((?:-\w, )?--?[\w-]+)( [<[])?/.exec(row) ?? [];
  const flags = names.split(', ');
  const choices = /choices: ([^)]*?)(?:, default|\))/.exec(row)?.[1]?.split(', ') ?? [];
  const standard = /default:? ("[^"]*"|[^,;)]+)\)/.exec(row)?.[1]?.split(': ')[0];
  const long = flags.at(-1);
  return [
    ...(value === ' <' ? [] : flags),
    ...(value === '' ? [] : flags.map((flag) => `${flag} VALUE`)),
    ...choices.map((choice) => `${long} choice ${unquoted(choice)}`),
    ...(standard === undefined || standard === '[]' ? [] : [`${long} default ${unquoted(standard)}`]),
  ];
}

/** All allowed numbers of operands, one per line. An additional optional operand then counts as an addition. */
function operandItems(help: string): readonly string[] {
  const usage = /^Usage: (.*(?:\n {2,}.*)*)/.exec(help)?.[1]?.replaceAll('[options]', '') ?? '';
  const operands = usage.match(/[<[][^\]>]+[\]>]/g) ?? [];
  const least = operands.filter((operand) => operand.startsWith('<')).length;
  const most = operands.some((operand) => operand.includes('...')) ? OPERANDS_MAX : operands.length;
  return Array.from({ length: most - least + 1 }, (_, at) => `with ${least + at} operands`);
}

function unquoted(text: string): string {
  return text.replaceAll('"', '');
}
