import {
  isMessage,
  type DescMethod,
  type DescService,
  type Message,
  type MessageInitShape,
  type MessageShape,
} from '@bufbuild/protobuf';

import {
  CheckRemovalResponseSchema,
  CheckServiceResponseSchema,
  Control,
  create,
  CreateServiceRequestSchema,
  masked,
  ServiceSpecSchema,
  stackOf,
  textMask,
  Tunnels,
  UpdateServiceRequest_Rollback,
  UpdateServiceRequestSchema,
  type Annotations,
  type Explain,
  type Network,
  type Service,
  type Task,
  type UserAccess,
} from '../../../api/index.js';
import { Code, isSwarmError } from '../../../base/index.js';
import type { CallOptions, RpcClient } from '../../../rpc/index.js';
import { writtenBy } from '../../backups/model/job-author.js';
import type { Guard } from './guard.js';
import { hiddenCluster, hiddenNode, hiddenOnce, hiddenService, hiddenTask } from './hidden-from-users.js';
import { withStoredLogin } from './hidden-logins.js';
import { judgeNew, judgePayloadUpdate, judgeServiceUpdate, judgeStored } from './judge.js';
import type { Requester } from './ownership.js';
import { needsRole } from './refusal.js';
import { shownResource } from './shown-resources.js';
import { markedAs } from './users-one-offs.js';

type ControlClient = RpcClient<typeof Control>;
type Methods = (typeof Control)['method'];
type Call = (request: MessageInitShape<DescMethod['input']>, options: CallOptions) => Promise<unknown>;

const CHANGES: {
  readonly [M in keyof Methods]?: (requester: Requester, request: MessageShape<Methods[M]['input']>) => void;
} = {
  createService: (requester, { spec }) => judgeNew(requester, 'service', spec),
  updateService: judgeServiceUpdate,
  removeService: (requester, { serviceId }) => judgeStored(requester, 'service', serviceId),
  createNetwork: (requester, { spec }) => judgeNew(requester, 'network', spec),
  removeNetwork: (requester, { networkId }) => judgeStored(requester, 'network', networkId),
  createSecret: (requester, { spec }) => judgeNew(requester, 'secret', spec),
  updateSecret: (requester, { secretId, spec }) => judgePayloadUpdate(requester, 'secret', secretId, spec),
  removeSecret: (requester, { secretId }) => judgeStored(requester, 'secret', secretId),
  createConfig: (requester, { spec }) => judgeNew(requester, 'config', spec),
  updateConfig: (requester, { configId, spec }) => judgePayloadUpdate(requester, 'config', configId, spec),
  removeConfig: (requester, { configId }) => judgeStored(requester, 'config', configId),
};

/**
 * The Control service for a user. Changes are authorized here, after names are resolved and specs converted, so the
 * spelling of a request does not matter. Calls that are not listed are refused.
 */
export function guardedControl(guard: Guard): ControlClient {
  const changes = Object.entries(CHANGES).map(([name, judge]): [string, Call] => [
    name,
    async (given, options) => {
      const request = create<DescMethod['input']>(Control.method[name as keyof Methods].input, given);
      let allowed = request;
      await guard.allow((requester) => {
        judge(requester, request as never);
        allowed = signed(requester, request);
      }, options);
      return (guard.swarm.control[name as keyof Methods] as Call)(markedAs(guard.user, allowed), options);
    },
  ]);
  return { ...refusingClient(Control, guard), ...reads(guard), ...Object.fromEntries(changes) };
}

/** Records the user as the author in a request that writes a backup job. */
function signed<T extends Message>({ user, facts }: Requester, request: T): T {
  const isUpdate = isMessage(request, UpdateServiceRequestSchema);
  const spec = isUpdate || isMessage(request, CreateServiceRequestSchema) ? request.spec : undefined;
  const old = isUpdate ? facts.get('service', request.serviceId) : undefined;
  return spec === undefined ? request : { ...request, spec: writtenBy(user.name, spec, old?.spec) };
}

function reads(guard: Guard): Partial<ControlClient> {
  const { control, store } = guard.swarm;
  const shown = <T extends { readonly spec?: { readonly annotations?: Annotations | undefined } | undefined }>(
    object: T,
  ): T => (guard.owns(object.spec?.annotations) ? object : masked(object));
  const service = (each: Service): Service =>
    guard.owns(each.spec?.annotations) ? each : hiddenOnce(store, 'service', each, hiddenService);
  const shownNetwork = (each: Network): Network => (guard.ownsStack(stackOf(each.spec)) ? each : masked(each));
  const task = (each: Task): Task =>
    guard.ownsService(each.serviceId) ? each : hiddenOnce(store, 'task', each, hiddenTask);
  return {
    getNode: changing(control.getNode, ({ node }) => ({ node: node && hiddenNode(node) })),
    listNodes: changing(control.listNodes, ({ nodes }) => ({ nodes: nodes.map(hiddenNode) })),
    listServiceStatuses: control.listServiceStatuses,
    listClusters: changing(control.listClusters, ({ clusters }) => ({ clusters: clusters.map(hiddenCluster) })),
    getService: async (request, options) => {
      const reply = await control.getService(request, options);
      const one = reply.service;
      if (one === undefined || guard.owns(one.spec?.annotations)) return reply;
      return { ...reply, service: request.insertDefaults === true ? hiddenService(one) : service(one) };
    },
    listServices: changing(control.listServices, ({ services }) => ({ services: services.map(service) })),
    getTask: changing(control.getTask, (reply) => ({ task: reply.task && task(reply.task) })),
    listTasks: changing(control.listTasks, ({ tasks }) => ({ tasks: tasks.map(task) })),
    getNetwork: changing(control.getNetwork, ({ network }) => ({ network: network && shownNetwork(network) })),
    listNetworks: changing(control.listNetworks, ({ networks }) => ({ networks: networks.map(shownNetwork) })),
    getSecret: changing(control.getSecret, ({ secret }) => ({ secret: secret && shown(secret) })),
    listSecrets: changing(control.listSecrets, ({ secrets }) => ({ secrets: secrets.map(shown) })),
    getConfig: changing(control.getConfig, ({ config }) => ({ config: config && shown(config) })),
    listConfigs: changing(control.listConfigs, ({ configs }) => ({ configs: configs.map(shown) })),
    getVolume: changing(control.getVolume, masked),
    listVolumes: changing(control.listVolumes, masked),
    getResource: changing(control.getResource, (reply) => {
      const resource = reply.resource && shownResource(guard, reply.resource);
      if (resource === undefined) throw needsRole(guard.user, 'reading this resource', 'admin');
      return { resource };
    }),
    listResources: changing(control.listResources, ({ resources }) => ({
      resources: resources.flatMap((resource) => shownResource(guard, resource) ?? []),
    })),
  };
}

function changing<I, O>(
  call: (request: I, options: CallOptions) => Promise<O>,
  change: (reply: O) => Partial<NoInfer<O>>,
): typeof call {
  return async (request, options) => {
    const reply = await call(request, options);
    return { ...reply, ...change(reply) };
  };
}

type ServiceChecks = Pick<RpcClient<typeof Explain>, 'checkService'>;

/** A plan shows what a spec changes, so it needs the right to make that change. */
export function guardedExplain(explain: RpcClient<typeof Explain>, guard: Guard): Partial<RpcClient<typeof Explain>> {
  return {
    explainTask: async (request, options) => {
      const answer = await explain.explainTask(request, options);
      const { task } = await guard.swarm.control.getTask({ taskId: answer.taskId }, options);
      if (guard.ownsService(task?.serviceId ?? '')) return answer;
      const mask = textMask(task, task?.spec);
      return {
        ...answer,
        summary: mask(answer.summary),
        reasons: answer.reasons.map((reason) => ({ ...reason, text: mask(reason.text) })),
        nodes: answer.nodes.map((node) => ({ ...node, reason: mask(node.reason) })),
      };
    },
    compareSecret: async (request, options) => {
      await guard.allow((requester) => judgeStored(requester, 'secret', request.secretId ?? ''), options);
      return explain.compareSecret(request, options);
    },
    planService: async (request, options) => explain.planService(await allowedChange(request, guard, options), options),
    ...guardedChecks(explain, guard),
  };
}

/**
 * Returns an empty result for a change that the user may not make. The change itself is then refused, and logged once.
 */
export function guardedChecks(explain: ServiceChecks, guard: Guard): ServiceChecks {
  return {
    checkService: async (request, options) => {
      try {
        return await explain.checkService(await allowedChange(request, guard, options), options);
      } catch (error) {
        if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
        return create(CheckServiceResponseSchema);
      }
    },
  };
}

/** The request as the leader would get the change, if the user may make it. */
async function allowedChange(
  { serviceId = '', spec: given, rollback = false }: Parameters<ServiceChecks['checkService']>[0],
  guard: Guard,
  options: CallOptions,
) {
  const spec = withStoredLogin(guard, create(ServiceSpecSchema, given), serviceId);
  const { PREVIOUS, NONE } = UpdateServiceRequest_Rollback;
  const update = create(UpdateServiceRequestSchema, { serviceId, spec, rollback: rollback ? PREVIOUS : NONE });
  await guard.allow(
    (requester) => (serviceId === '' ? judgeNew(requester, 'service', spec) : judgeServiceUpdate(requester, update)),
    options,
  );
  const old = guard.swarm.store.view((tx) => tx.get('service', serviceId));
  return { serviceId, spec: writtenBy(guard.user.name, spec, old?.spec), rollback };
}

/** Opens tunnels only into the user's own tasks. */
export function guardedTunnels(tunnels: RpcClient<typeof Tunnels>, guard: Guard): RpcClient<typeof Tunnels> {
  return {
    ...refusingClient(Tunnels, guard),
    async *open(requests, options) {
      const rest = requests[Symbol.asyncIterator]();
      const first = await rest.next();
      const kind = first.done !== true && first.value.part?.case === 'start' ? first.value.part.value.kind : undefined;
      if (kind?.case !== 'task') throw needsRole(guard.user, 'a tunnel to a node', 'admin');
      await guard.allowTask(kind.value.taskId ?? '', options);
      async function* all(): typeof requests {
        yield first.value;
        yield* { [Symbol.asyncIterator]: () => rest };
      }
      yield* guard.pass.commands.watch(all(), (watched) => tunnels.open(watched, options));
    },
  };
}

/** Lets a client find out before the first of many removals that a later one would be refused. */
export function guardedRemovalCheck(guard: Guard): Partial<RpcClient<typeof UserAccess>> {
  return {
    checkRemoval: async (request, options) => {
      const { serviceIds = [], secretIds = [], configIds = [], networkIds = [] } = request;
      const ids = { service: serviceIds, secret: secretIds, config: configIds, network: networkIds };
      for (const table of ['service', 'secret', 'config', 'network'] as const) {
        for (const id of ids[table]) {
          await guard
            .allow((requester) => judgeStored(requester, table, id), options)
            .catch((error: unknown) => {
              if (!isSwarmError(error, Code.NOT_FOUND)) throw error;
            });
        }
      }
      return create(CheckRemovalResponseSchema);
    },
  };
}

export function refusingClient<S extends DescService>(service: S, guard: Guard): RpcClient<S> {
  const refuse = (name: string) => (): never => {
    throw needsRole(guard.user, name, 'admin');
  };
  return Object.fromEntries(
    service.methods.map(({ name, localName }) => [localName, refuse(name)]),
  ) as unknown as RpcClient<S>;
}
