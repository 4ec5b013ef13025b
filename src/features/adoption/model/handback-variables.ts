import type { StackVariable } from '../../../api/index.js';
import { argv, commandLine, listOf, shellWord } from '../../../base/index.js';
import { valuesIn } from '../../variables/model/env-file.js';
import { DOT_ENV } from '../../variables/model/variables.js';

/** The env files that Compose will read on the project's node, whose name is `hostname`. */
export interface NodeEnvFiles {
  readonly stack: string;
  readonly hostname: string;
  /** The content of each file, by the file name that the stored variables use. A file that the node lacks is empty. */
  readonly texts: ReadonlyMap<string, string>;
}

/**
 * Warns of the variables that the swarm stores for the stack, and that Compose will not find with the same value in the
 * node's env files. The warnings name the variables, and never contain their values. Compose is not asked,
 * because it may not be installed. So rare syntax causes a needless warning.
 */
export function variableWarnings(stored: readonly StackVariable[], { stack, hostname, texts }: NodeEnvFiles): string[] {
  const shared = valuesIn(texts.get(DOT_ENV) ?? '');
  return [...Map.groupBy(stored, ({ file }) => file)].flatMap(([file, variables]) => {
    const values = file === DOT_ENV ? shared : valuesIn(texts.get(file) ?? '', shared);
    const names = variables.filter(({ name, value }) => values.get(name) !== value).map(({ name }) => name);
    if (names.length === 0) return [];
    const list = commandLine(argv`swarmctl stack env ls ${stack} --print`);
    const print = file === DOT_ENV ? list : `${list} --for ${shellWord(file)}`;
    return `${file} on ${hostname} lacks the stored value of ${listOf(names)}: before you start Compose, append the output of ${print}`;
  });
}
