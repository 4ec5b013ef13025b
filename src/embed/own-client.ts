import { LinkedController, NEVER } from '../base/index.js';
import { Manager } from '../client/objects/manager.js';
import { objectCalls } from '../client/objects/object-calls.js';
import type { ClientDeps } from '../client/swarm-client.js';
import { ClientError, type Client } from '../client/types.js';
import type { RpcChannel } from '../rpc/index.js';

/** The client of an embedded node. Most programs deploy no stacks, so the large code for that is loaded on demand. */
export function ownClient(channel: RpcChannel, deps: ClientDeps): Client {
  const { clock, onNote = () => undefined } = deps;
  const life = new LinkedController(deps.signal ?? NEVER);
  const { signal } = life;
  let loading: Promise<Client> | undefined;
  const whole = (): Promise<Client> =>
    (loading ??= import('../client/swarm-client.js').then(({ clientOn }) => clientOn(channel, { ...deps, signal })));
  const close = (): void => life.abort(new ClientError('refused', 'the client is closed'));
  return {
    ...objectCalls(new Manager(channel, { clock, signal, onNote })),
    plan: async (...given) => (await whole()).plan(...given),
    deploy: async (...given) => (await whole()).deploy(...given),
    follow: async (...given) => (await whole()).follow(...given),
    rollBack: async (...given) => (await whole()).rollBack(...given),
    findings: async () => (await whole()).findings(),
    close,
    [Symbol.dispose]: close,
  };
}
