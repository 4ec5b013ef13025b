import type { ReadVariablesResponse, StackVariable } from '../../../api/index.js';
import { argv, commandLine, listOf } from '../../../base/index.js';
import { useOf } from './uses.js';
import { DOT_ENV, keyOf } from './variables.js';

/** The shortest value that is looked for in other variables. Shorter ones occur there by chance. */
const QUOTED_LENGTH_MIN = 6;

type Known = Pick<ReadVariablesResponse, 'variables' | 'files' | 'uses'>;

/** What `stack env set` is asked for. */
export interface Setting {
  readonly stack: string;
  readonly variables: readonly StackVariable[];
  /** Whether the user has named the file. Then the project may be about to change. */
  readonly isFileGiven: boolean;
}

/** Why storing variables would not change what the services read. */
export function judgeSetting(
  setting: Setting,
  known: Known,
): { readonly obstacles: readonly string[]; readonly warnings: readonly string[] } {
  const obstacles: string[] = [];
  const warnings: string[] = [];
  const unread: string[] = [];
  for (const variable of setting.variables) {
    const { name, file } = variable;
    const others = otherFilesWith(variable, known);
    const isRead = known.uses && useOf(known.uses.uses, variable) !== undefined;
    // Without a record of the last deployment, a variable that is stored already may well be read.
    const mayBeRead = isRead ?? known.variables.some((one) => keyOf(one) === keyOf(variable));
    const [other] = others;
    if (other === undefined) {
      if (isRead === false) unread.push(name);
    } else if (mayBeRead) {
      warnings.push(
        `${listOf(others)} has its own ${name}, which stays: see ${setCommand(setting.stack, other, name)}`,
      );
    } else {
      const text = `the services get ${name} from ${listOf(others)}, not from ${file}: run ${setCommand(setting.stack, other, name)}`;
      if (setting.isFileGiven) warnings.push(text);
      else obstacles.push(text);
    }
    warnings.push(...outdatedCopies(variable, setting.variables, known));
  }
  if (unread.length > 0) warnings.push(`the last deployment did not read ${listOf(unread)}: check the name and --for`);
  return { obstacles, warnings };
}

/** The other files from which services get a variable of this name. */
function otherFilesWith({ file, name }: StackVariable, { variables, files, uses }: Known): readonly string[] {
  const having =
    uses === undefined
      ? [
          ...variables.filter((one) => one.name === name),
          ...files.filter((one) => !one.interpolates && one.names.includes(name)),
        ]
      : uses.uses.filter((use) => use.name === name && use.services.length > 0);
  return [...new Set(having.map((one) => one.file))].filter((other) => other !== file);
}

/**
 * Warns of variables that contain the old value. An import resolves `URL=db://${PASSWORD}` once, so the stored URL does
 * not follow a new password.
 */
function outdatedCopies(variable: StackVariable, given: readonly StackVariable[], known: Known): readonly string[] {
  const old = known.variables.find((one) => keyOf(one) === keyOf(variable))?.value ?? '';
  if (old.length < QUOTED_LENGTH_MIN || old === variable.value) return [];
  const changed = new Set(given.map(keyOf));
  const copies = known.variables.filter(
    (one) => one.name !== variable.name && one.value.includes(old) && !changed.has(keyOf(one)),
  );
  const names = listOf(copies.map(({ name, file }) => (file === DOT_ENV ? name : `${name} for ${file}`)));
  return copies.length === 0 ? [] : [`the earlier value of ${variable.name} is still part of ${names}`];
}

function setCommand(stack: string, file: string, name: string): string {
  return commandLine([...setWords(stack, file), `${name}=VALUE`]);
}

/** The command that stores variables for this file, up to their names. */
export function setWords(stack: string, file: string): readonly string[] {
  return [...argv`swarmctl stack env set ${stack}`, ...(file === DOT_ENV ? [] : ['--for', file])];
}
