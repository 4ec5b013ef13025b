import type { MessageInitShape } from '@bufbuild/protobuf';

import { create, DeclaredStackSchema, Deployments, PlannedStep_Action, textMask } from '../../../api/index.js';
import { relay } from '../../../base/index.js';
import { mapHandlers, type BoundService, type RpcClient } from '../../../rpc/index.js';
import { hasPreviewGrant, hasRole } from '../model/index.js';
import type { Guard } from './guard.js';
import { withStoredLogins } from './hidden-logins.js';
import { needsRole, previewNotGranted } from './refusal.js';

type Client = RpcClient<typeof Deployments>;

/** Called when the plan for a stack refuses a step, for the audit log. The client then sends no deployment to log. */
export type PlanRefused = (stack: string, reason: string) => void;

/** Forwards the calls of a user with the role deploy for its own stacks. The leader authorizes each change. */
export function guardedDeployments(client: Client, guard: Guard, planRefused: PlanRefused): Client {
  const guarded =
    (call: Client['stopStack']): Client['stopStack'] =>
    async (request, options) => {
      allowDeploying(guard, request.stack, 'stopping or starting');
      return call({ ...request, user: guard.user.name }, options);
    };
  return {
    stopStack: guarded(client.stopStack),
    startStack: guarded(client.startStack),
    restartStack: guarded(client.restartStack),
    planStack: async (requests, options) => {
      const all = await checked(requests, guard);
      if (all.some(({ claims }) => Object.keys(claims ?? {}).length > 0)) {
        throw needsRole(guard.user, 'assigning a volume to a node', 'admin');
      }
      const plan = await client.planStack(streamOf(all), options);
      const refused = plan.steps.find(({ action }) => action === PlannedStep_Action.REFUSE);
      if (refused !== undefined) planRefused(all[0]?.stack ?? '', textMask(all)(refused.detail));
      return plan;
    },
    deployStack: async (requests, options) => client.deployStack(streamOf(await checked(requests, guard)), options),
    planRollback: async (request, options) => {
      allowDeploying(guard, request.stack);
      return client.planRollback({ ...request, user: guard.user.name }, options);
    },
    rollbackStack: async (request, options) => {
      allowDeploying(guard, request.stack);
      return client.rollbackStack({ ...request, user: guard.user.name }, options);
    },
  };
}

/** Puts an admin's name into the requests for deployments. Other services stay as they are. */
export function withUserName(user: string, bound: BoundService): BoundService {
  if (bound.service !== Deployments) return bound;
  const named = (request: unknown): object => ({ ...(request as object), user });
  return mapHandlers(
    bound,
    (handler, { methodKind }) =>
      (input, context) =>
        handler(
          methodKind === 'unary' ? named(input) : relay({ open: () => input as AsyncIterable<unknown>, pass: named }),
          context,
        ),
  );
}

interface Part {
  readonly stack?: string | undefined;
  readonly declared?: MessageInitShape<typeof DeclaredStackSchema> | undefined;
}

/** The most parts of a request. Each has up to 4 MiB, and is held in memory until all are checked. */
const PARTS_MAX = 64;

/** Reads the whole request, so that the leader gets nothing of one that is refused. */
async function checked<T extends Part>(requests: AsyncIterable<T>, guard: Guard): Promise<readonly T[]> {
  const all: T[] = [];
  for await (const request of requests) {
    const { stack = '' } = request;
    if (request.declared?.previewMs && guard.user.role === 'deploy' && !hasPreviewGrant(guard.user, stack))
      throw previewNotGranted(guard.user, stack);
    // Only the first message has to name the stack.
    if (all.length === 0 || stack !== '') allowDeploying(guard, stack);
    if (all.length === PARTS_MAX) throw needsRole(guard.user, `a stack in more than ${PARTS_MAX} parts`, 'admin');
    const declared = withStoredLogins(guard, create(DeclaredStackSchema, request.declared));
    all.push({ ...request, declared, user: guard.user.name });
  }
  if (all.length === 0) allowDeploying(guard, '');
  return all;
}

export function allowDeploying(guard: Guard, stack = '', action = 'deploying'): void {
  if (!hasRole(guard.user, 'deploy')) throw needsRole(guard.user, `${action} ${stack}`, 'deploy');
  guard.allowStack(stack);
}

async function* streamOf<T>(items: readonly T[]): AsyncGenerator<T, void, undefined> {
  yield* items;
}
