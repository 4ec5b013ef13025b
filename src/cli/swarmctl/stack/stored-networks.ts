import {
  create,
  NAMESPACE_LABEL,
  networkName,
  PlannedStep_Action,
  PlannedStep_Kind,
  PlannedStepSchema,
  stackOf,
  type PlannedStep,
  type StackItem,
} from '../../../api/index.js';
import type { Router } from '../../../engine-api/index.js';
import { withLabels } from '../../../features/automation/model/index.js';
import { hasSameLabels, networkObstacle } from '../../../features/deployments/manager/index.js';
import { by, type ReadTransaction, type Store } from '../../../store/index.js';

const { NONE, REFUSE } = PlannedStep_Action;

/**
 * The docker command says nothing about a network that the stack has already. So in the copy of the swarm, these
 * networks lose their stack's label, and each makes room when the command creates it. Those that the file declares as
 * external stay.
 */
export async function askingForNetworks(
  api: Pick<Router, 'handle'>,
  copy: Store,
  stack: string,
): Promise<Pick<Router, 'handle'>> {
  const own = copy.view((tx) => tx.find('network', by.all())).filter(({ spec }) => stackOf(spec) === stack);
  await copy.update((tx) => {
    for (const { spec, ...network } of own) {
      tx.update('network', { ...network, spec: spec && withLabels(spec, { [NAMESPACE_LABEL]: undefined }) });
    }
  });
  const unasked = new Map(own.map((network) => [networkName(network), network.id]));
  return {
    handle: async (request) => {
      if (!request.path.endsWith('/networks/create')) return api.handle(request);
      const body = await request.body();
      const { Name = '' } = JSON.parse(new TextDecoder().decode(body)) as { readonly Name?: string };
      const id = unasked.get(Name);
      unasked.delete(Name);
      if (id !== undefined) await copy.update((tx) => tx.remove('network', id));
      return api.handle({ ...request, body: async () => body });
    },
  };
}

/** The steps for the networks that the stack has already, by name, if whoever deploys cannot even change their labels. */
export function unchangeableNetworks(
  tx: ReadTransaction,
  stack: string,
  items: readonly StackItem[],
): ReadonlyMap<string, PlannedStep> {
  const steps = items.flatMap(({ object }) => {
    if (object.case !== 'network') return [];
    const name = object.value.annotations?.name ?? '';
    const [old] = tx.find('network', by.name(name));
    if (old === undefined || stackOf(old.spec) !== stack) return [];
    const obstacle = networkObstacle(tx, old, object.value);
    const detail = obstacle ?? (hasSameLabels(old, object.value) ? '' : 'warning: it keeps its old labels');
    const action = obstacle === undefined ? NONE : REFUSE;
    return create(PlannedStepSchema, { kind: PlannedStep_Kind.NETWORK, name, action, detail });
  });
  return new Map(steps.map((step) => [step.name, step]));
}
