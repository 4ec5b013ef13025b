import { DataLoss_Kind, type DataLoss, type StackVariable } from '../../../api/index.js';
import { argv, commandLine, listOf, shellWord } from '../../../base/index.js';
import { lossOfKind, withLossId } from '../../../specs/losses.js';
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
 * Finds the variables that the swarm stores for the stack, and that Compose will not find with the same value in the
 * node's env files. The losses name the variables, and never contain their values. Compose is not asked,
 * because it may not be installed. So rare syntax causes a needless loss.
 */
export function variableLosses(stored: readonly StackVariable[], { stack, hostname, texts }: NodeEnvFiles): DataLoss[] {
  const shared = valuesIn(texts.get(DOT_ENV) ?? '');
  return [...Map.groupBy(stored, ({ file }) => file)].flatMap(([file, variables]) => {
    const values = file === DOT_ENV ? shared : valuesIn(texts.get(file) ?? '', shared);
    const names = variables.filter(({ name, value }) => values.get(name) !== value).map(({ name }) => name);
    if (names.length === 0) return [];
    const list = commandLine(argv`swarmctl stack env ls ${stack} --print`);
    const print = file === DOT_ENV ? list : `${list} --for ${shellWord(file)}`;
    const text = `${file} on ${hostname} lacks the stored value of ${listOf(names)}, so Compose would start with another one`;
    const loss = lossOfKind(
      DataLoss_Kind.SETTING,
      file,
      text,
      'to keep the values, append the output of this command to that file',
    );
    return withLossId({ ...loss, remedyCommand: print }, [stack, ...names].join());
  });
}
