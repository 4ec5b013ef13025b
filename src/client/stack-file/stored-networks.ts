import { NAMESPACE_LABEL, networkName, stackOf, withLabels } from '../../api/index.js';
import type { Router } from '../../engine-api/index.js';
import { by, type Store } from '../../store/index.js';

/**
 * The docker command says nothing about a network that the stack has already. So in the copy of the swarm, these
 * networks lose their stack's label, and each frees space when the command creates it. Those that the file declares as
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
