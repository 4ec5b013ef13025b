import type { DescService, Message } from '@bufbuild/protobuf';

import {
  Control,
  Coordination,
  Data,
  Deployments,
  Explain,
  Folders,
  Health,
  History,
  Images,
  Inventory,
  Logs,
  StoredLogs,
  SwarmProxy,
  SwarmBackups,
  Tunnels,
  Usage,
  UserAccess,
  Variables,
  type TunnelMessage,
} from '../../../api/index.js';
import {
  createClient,
  mapHandlers,
  type BoundService,
  type CallOptions,
  type RpcChannel,
  type RpcClient,
} from '../../../rpc/index.js';
import { actionOf } from '../../audit/manager/index.js';
import { onlyTerms } from '../../coordination/model/write-terms.js';
import type { Guard } from './guard.js';
import { guardedControl, guardedExplain, guardedRemovalCheck, guardedTunnels } from './guarded-clients.js';
import { guardedDeployments, withUserName, type PlanRefused } from './guarded-deployments.js';
import { guardedFolders } from './guarded-folders.js';
import { guardedImages } from './guarded-images.js';
import { guardedInventory } from './guarded-inventory.js';
import { guardedLogs, guardedSearches } from './guarded-logs.js';
import { guardedVariables } from './guarded-variables.js';
import { withHiddenLogins } from './hidden-logins.js';
import type { Pass } from './passes.js';
import { needsRole } from './refusal.js';
import { markedAs } from './users-one-offs.js';

type Calls = Readonly<Record<string, ((request: unknown, options: CallOptions) => unknown) | undefined>>;

/**
 * The control socket's services for a user with the role view or deploy. Calls that are not listed are refused, and
 * none passes on any of the user's metadata but the terms of a write.
 */
export function guardedServices(
  offered: readonly BoundService[],
  guard: Guard,
  { channel, planRefused }: { readonly channel: RpcChannel; readonly planRefused: PlanRefused },
): readonly BoundService[] {
  const entry = <S extends DescService>(service: S, choose: (all: RpcClient<S>) => Partial<RpcClient<S>>) =>
    [service as DescService, choose(createClient(service, channel)) as Calls] as const;
  const allowed = new Map([
    entry(Control, () => withHiddenLogins(guardedControl(guard), guard)),
    entry(Coordination, ({ checkManagers, settleWrite }) => ({
      checkManagers,
      settleWrite: async (request, options) => {
        await guard.allow(() => undefined, options);
        return settleWrite(request, options);
      },
    })),
    entry(Logs, (all) => guardedLogs(all, guard)),
    entry(StoredLogs, (all) => guardedSearches(all, guard)),
    entry(Tunnels, (all) => guardedTunnels(all, guard)),
    entry(Explain, (all) => guardedExplain(all, guard)),
    entry(Deployments, (all) => guardedDeployments(all, guard, planRefused)),
    entry(Folders, (all) => guardedFolders(all, guard)),
    entry(Images, (all) => guardedImages(all, guard)),
    entry(Inventory, (all) => guardedInventory(all, guard)),
    entry(Variables, (all) => guardedVariables(all, guard)),
    entry(Data, ({ listData, listCopies }) => ({ listData, listCopies })),
    entry(SwarmBackups, ({ hasRepository }) => ({ hasRepository })),
    entry(Usage, ({ readUsage, readUsageHistory }) => ({ readUsage, readUsageHistory })),
    entry(History, ({ readChart, readTimeline }) => ({
      readChart,
      readTimeline: (request, options) => readTimeline({ ...request, isRestricted: true }, options),
    })),
    entry(SwarmProxy, ({ readProxy }) => ({
      readProxy: async (request, options) => {
        const { settings, ...rest } = await readProxy(request, options);
        // The URL of a private CA may hold a token.
        return { ...rest, settings: settings && { ...settings, email: '', acmeDirectory: '', acmeRoot: '' } };
      },
    })),
    entry(UserAccess, () => guardedRemovalCheck(guard)),
    entry(Health, ({ check }) => ({ check })),
  ]);
  return offered.map((bound) =>
    mapHandlers(bound, (_handler, method) => (request, { signal, headers }) => {
      const call = allowed.get(bound.service)?.[method.localName];
      if (call === undefined) throw needsRole(guard.user, actionOf(method), 'admin');
      return call(request, { signal, headers: onlyTerms(headers) });
    }),
  );
}

/**
 * A service for an admin, who may call everything. Deployments and commands that outlive the call are recorded under
 * the admin's name.
 */
export function adminService(pass: Pass, bound: BoundService): BoundService {
  if (bound.service !== Control && bound.service !== Tunnels) return withUserName(pass.user.name, bound);
  return mapHandlers(bound, (handler, method) => (input, context) => {
    if (method.parent === Control) return handler(markedAs(pass.user, input as Message), context);
    type Stream = AsyncIterable<TunnelMessage>;
    return pass.commands.watch(input as Stream, (watched) => handler(watched, context) as Stream);
  });
}
