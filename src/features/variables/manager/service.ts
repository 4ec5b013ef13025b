import { Deployment_Origin, Variables } from '../../../api/index.js';
import { invalid, type Random } from '../../../base/index.js';
import { bindService, type BoundService } from '../../../rpc/index.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';
import { deploymentsOf } from '../../stacks/model/index.js';
import { putVariables, storedVariables, variableSources } from '../model/records.js';
import { stateOf } from '../model/uses.js';
import { checkVariables, keyOf, merged, withFileDigests } from '../model/variables.js';

const STACK_NAME = /^[a-z0-9][\w-]{0,62}$/i;

export function variablesService({ store, random }: { readonly store: Store; readonly random: Random }): BoundService {
  return bindService(Variables, {
    readVariables: async ({ stack }) => store.view((tx) => readVariables(tx, stack)),
    updateVariables: async ({ stack, set, remove, seen }) => {
      if (!STACK_NAME.test(stack)) throw invalid('stack: must be a name of up to 63 letters, digits, "_" and "-"');
      const removed = new Set(remove.map(keyOf));
      await store.update((tx) => {
        const kept = storedVariables(tx, stack).filter((one) => !removed.has(keyOf(one)));
        const next = withFileDigests(merged(kept, set), kept, set, seen);
        checkVariables(next);
        putVariables(tx, random, stack, next);
      });
      return {};
    },
  });
}

function readVariables(tx: ReadTransaction, stack: string) {
  const variables = storedVariables(tx, stack);
  const { files = [], shellNames = [], leftOutFiles = [], uses } = variableSources.get(tx, stack) ?? {};
  const origin = deploymentsOf(tx, stack).at(-1)?.origin;
  const deployed = {
    uses: uses?.uses,
    serviceOf: (name: string) => tx.find('service', by.name(name))[0],
    isChangedSince: origin !== Deployment_Origin.DEPLOY,
  };
  return {
    variables,
    files,
    shellNames,
    leftOutFiles,
    uses,
    states: variables.map((variable) => stateOf(variable, deployed)),
  };
}
