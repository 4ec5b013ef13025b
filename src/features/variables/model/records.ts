import { equals } from '@bufbuild/protobuf';

import {
  create,
  fromBinary,
  StoredVariablesSchema,
  toBinary,
  VariableSourcesSchema,
  withCaseKept,
  type StackVariable,
  type VariableSources,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { resourceKind, secretKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { DOT_ENV, keyOf } from './variables.js';

export const VARIABLES_KIND = 'com.swarmkit.variables';

const secrets = secretKind(`${VARIABLES_KIND}/`, ({ spec }) =>
  fromBinary(StoredVariablesSchema, spec?.data ?? new Uint8Array()),
);

export const variableSources = resourceKind(
  { name: VARIABLES_KIND, description: 'Where the variables of stacks come from' },
  VariableSourcesSchema,
  ({ stack }) => stack,
  (stack) => `${VARIABLES_KIND}/${withCaseKept(stack)}`,
);

export function storedVariables(tx: ReadTransaction, stack: string): StackVariable[] {
  return secrets.get(tx, withCaseKept(stack))?.variables ?? [];
}

export function putVariables(tx: WriteTransaction, random: Random, stack: string, variables: StackVariable[]): void {
  const key = withCaseKept(stack);
  if (variables.length === 0) secrets.remove(tx, key);
  else secrets.put(tx, random, key, toBinary(StoredVariablesSchema, create(StoredVariablesSchema, { variables })));
  const { files = [], shellNames = [], leftOutFiles = [], uses } = variableSources.get(tx, stack) ?? {};
  putSources(tx, random, stack, {
    files,
    shellNames,
    leftOutFiles,
    uses: variables.length + files.length > 0 ? uses : undefined,
  });
}

/**
 * Records which files a stack's variables come from. Stored names are left out, because no deployment needs a file for
 * them.
 */
export function putSources(
  tx: WriteTransaction,
  random: Random,
  stack: string,
  {
    files: used,
    uses,
    shellNames,
    leftOutFiles,
  }: Pick<VariableSources, 'files' | 'uses' | 'shellNames' | 'leftOutFiles'>,
): void {
  const stored = new Set(storedVariables(tx, stack).map(keyOf));
  const files = used.flatMap((one) => {
    const names = one.names.filter((name) => !stored.has(keyOf({ file: one.interpolates ? DOT_ENV : one.file, name })));
    return names.length === 0 ? [] : { ...one, names };
  });
  const old = variableSources.get(tx, stack);
  const next = create(VariableSourcesSchema, {
    stack,
    files,
    uses,
    shellNames,
    leftOutFiles,
    hasStored: stored.size > 0,
  });
  // A takeover stores its variables only when it has succeeded.
  const expectsStored = uses?.uses.some(({ digest }) => digest !== '') === true;
  if (stored.size + files.length + shellNames.length + leftOutFiles.length === 0 && !expectsStored)
    variableSources.remove(tx, stack);
  else if (old === undefined || !equals(VariableSourcesSchema, old, next)) variableSources.put(tx, random, next);
}
