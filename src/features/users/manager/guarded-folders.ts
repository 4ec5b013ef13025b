import type { Folders } from '../../../api/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import type { Guard } from './guard.js';
import { allowDeploying } from './guarded-deployments.js';

type Client = RpcClient<typeof Folders>;

/** Whoever may deploy a stack may list its files. Reading or changing one needs access to its service. */
export function guardedFolders(client: Client, guard: Guard): Client {
  return {
    async *listSentFiles(request, options) {
      allowDeploying(guard, request.stack);
      yield* client.listSentFiles(request, options);
    },
    async *readSentFiles(request, options) {
      await guard.allowService(request.serviceId ?? '', options);
      yield* client.readSentFiles(request, options);
    },
    listConflicts: async (request, options) => {
      allowDeploying(guard, request.stack);
      return client.listConflicts(request, options);
    },
    resolveConflict: async (request, options) => {
      await guard.allowService(request.serviceId ?? '', options);
      return client.resolveConflict(request, options);
    },
  };
}
