import type { Variables } from '../../../api/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { DOT_ENV } from '../../variables/model/variables.js';
import type { Guard } from './guard.js';
import { allowDeploying } from './guarded-deployments.js';
import { needsRole, refusal } from './refusal.js';

type Client = RpcClient<typeof Variables>;

/** Variables that control Compose, or the programs that it starts, on the machine of whoever deploys next. */
const TOOL_SETTINGS =
  /^(COMPOSE_(?!PROFILES$|PROJECT_NAME$)|DOCKER_(HOST|CONTEXT|CONFIG|CERT|TLS|CLI)|BUILDX_|BUILDKIT_|(DY)?LD_|GIT_(SSH|CONFIG|EXEC|ASKPASS|PROXY)|SSH_ASKPASS|BASH_ENV)\w*$/;

export function guardedVariables(client: Client, guard: Guard): Client {
  return {
    readVariables: async (request, options) => {
      allowDeploying(guard, request.stack, 'reading the variables of');
      return client.readVariables(request, options);
    },
    updateVariables: async (request, options) => {
      allowDeploying(guard, request.stack, 'changing the variables of');
      if (!guard.ownsStack(request.stack)) throw refusal(guard.user, `deploy the preview ${request.stack} first`);
      const toolSetting = request.set?.find(({ file, name = '' }) => file === DOT_ENV && TOOL_SETTINGS.test(name));
      if (toolSetting !== undefined) throw needsRole(guard.user, `storing ${toolSetting.name}`, 'admin');
      return client.updateVariables(request, options);
    },
  };
}
