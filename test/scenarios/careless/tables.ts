import type { CommandEntry } from '../../../src/cli/command-tree.js';
import { swarmctlProgram } from '../../../src/cli/swarmctl/commands.js';
import { SPELLINGS_HEADING } from '../../../src/cli/swarmctl/spellings.js';
import { keysMissingFrom } from '../../../src/features/compose/model/keys.js';
import type { World } from '../../../src/cli/swarmctl/program.js';
import { ROUTE_ROLES } from '../../../src/engine-api/users/route-roles.js';

export interface Command {
  /** Such as `service remove`, even if the user has typed `service rm`. */
  readonly name: string;
  /** Without those of the program, and without other spellings. */
  readonly flags: readonly string[];
}

const TREE = swarmctlProgram({ version: '', environment: {}, files: {} } as World).tree;

/** Every command of swarmctl. */
export const COMMANDS: readonly string[] = TREE.commands.flatMap(namesBelow);

/** The flags of the program, which say how to reach a manager and how to print. */
const GLOBAL_FLAGS = new Set(TREE.options.map(({ long }) => long));

/** Every route of the Engine API that may write. The test of the roles holds that table to the routes. */
export const ROUTES: readonly string[] = Object.values(ROUTE_ROLES)
  .flat()
  .filter((route) => !/^(GET|HEAD) /.test(route));

/** Every key of a Compose project that a deployment takes. */
export const KEYS: readonly string[] = keysMissingFrom([]);

export function keysIn(file: object): readonly string[] {
  const missing = new Set(keysMissingFrom([file]));
  return KEYS.filter((key) => !missing.has(key));
}

/** The command of swarmctl with which these words begin. */
export function commandIn(words: readonly string[], entry = TREE, path: readonly string[] = []): Command | undefined {
  if (entry.commands.length === 0) return { name: path.join(' '), flags: ownFlags(entry) };
  const next = entry.commands.find(({ names }) => names.includes(words[0] ?? ''));
  return next && commandIn(words.slice(1), next, [...path, next.names[0] ?? '']);
}

/** The flags of a command, each with the command's name: `stack deploy --adopt`. */
export function flagsOf(command: string): readonly string[] {
  return commandIn(command.split(' '))?.flags.map((flag) => `${command} ${flag}`) ?? [];
}

/** What a line uses: `stack rm shop --yes` gives `stack remove` and `stack remove --yes`. */
export function usesIn(line: string): readonly string[] {
  const words = line.split(/[ =]+/);
  const command = commandIn(words);
  if (command === undefined) throw new Error(`swarmctl has no such command: ${line}`);
  return [command.name, ...words.flatMap((word) => (word.startsWith('--') ? `${command.name} ${word}` : []))];
}

function ownFlags({ options }: CommandEntry): readonly string[] {
  return options
    .filter(({ long, helpGroupHeading }) => !GLOBAL_FLAGS.has(long) && helpGroupHeading !== SPELLINGS_HEADING)
    .map(({ long = '' }) => long);
}

function namesBelow({ names: [name = ''], commands }: CommandEntry): readonly string[] {
  return commands.length === 0 ? [name] : commands.flatMap(namesBelow).map((below) => `${name} ${below}`);
}
