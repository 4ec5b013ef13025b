import type { Any } from '@bufbuild/protobuf/wkt';

import {
  create,
  addressUsageExtra,
  asksForAddressUsage,
  hasEnded,
  isIngressNetwork,
  isPredefinedNetwork,
  needsIngress,
  NetworkSchema,
  TaskState,
  refersToNetwork,
  type Network,
  type NetworkSpec,
} from '../../api/index.js';
import { Code, newId, refusal, SwarmError } from '../../base/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../store/index.js';
import { admitNetworkSpec } from './admission.js';
import { commit, required, written, type ChangeContext, type ControlContext, type Handlers } from './deps.js';
import { alreadyExists, missing } from './errors.js';
import { commonChecks, commonChoices, firstChoice, passing } from './filters.js';
import { validateMtu, validateNetworkSpec } from './validate-network.js';

export function networkHandlers(
  control: ControlContext,
): Handlers<'getNetwork' | 'listNetworks' | 'createNetwork' | 'removeNetwork'> {
  return { ...readingHandlers(control), ...changingHandlers(control) };
}

function readingHandlers(control: ControlContext): Handlers<'getNetwork' | 'listNetworks'> {
  return {
    // The name in the request is ignored, as in SwarmKit.
    getNetwork: async ({ networkId, appdata }) => {
      if (networkId === '') throw missing('network_id');
      const network = control.store.view((tx) => required(tx, 'network', networkId));
      return { network: answering(control, appdata)(network) };
    },
    listNetworks: async ({ filters, appdata }, { signal }) => {
      const candidates = control.store.view((tx) => tx.find('network', firstChoice(commonChoices(filters))));
      const checks = commonChecks(filters, (network: Network) => network.spec?.annotations);
      const networks = await passing(control, signal, candidates, checks);
      return { networks: networks.map(answering(control, appdata)) };
    },
  };
}

/** Adds the address usage to networks when the request's appdata asks for it. */
function answering(control: ControlContext, appdata: Any | undefined): (network: Network) => Network {
  if (!asksForAddressUsage(appdata)) return (network) => network;
  return (network) => {
    const usage = control.addressUsage?.(network.id);
    return usage === undefined ? network : { ...network, extra: addressUsageExtra(usage) };
  };
}

function changingHandlers(control: ControlContext): Handlers<'createNetwork' | 'removeNetwork'> {
  return {
    createNetwork: async ({ spec }, call) => {
      return await commit(control, call, (tx) => ({ network: createNetwork(tx, control, spec) }));
    },
    // The name in the request is ignored, as in SwarmKit.
    removeNetwork: async ({ networkId }, call) => {
      if (networkId === '') throw missing('network_id');
      await commit(control, call, (tx) => {
        const network = required(tx, 'network', networkId);
        if (isPredefinedNetwork(network)) {
          const name = network.spec?.annotations?.name ?? '';
          throw refusal(`network ${networkId} (${name}) is a swarm predefined network and cannot be removed`);
        }
        if (isIngressNetwork(network)) checkIngressUnused(tx);
        else checkUnused(tx, networkId, control.automation);
        tx.remove('network', networkId);
      });
      return {};
    },
  };
}

export function createNetwork(tx: WriteTransaction, { random }: ChangeContext, spec: NetworkSpec | undefined): Network {
  validateNetworkSpec(spec);
  const network = create(NetworkSchema, { id: newId(random), spec: admitNetworkSpec(tx, spec) });
  validateMtu(network);
  const present = spec.ingress ? tx.find('network', by.all()).find(isIngressNetwork) : undefined;
  if (present !== undefined) throw alreadyExists(`ingress network (${present.id}) is already present`);
  checkName(tx, spec.annotations?.name ?? '');
  tx.create('network', network);
  return written(tx, 'network', network.id);
}

/** Gives a network the labels of this spec. The copies on nodes that run its tasks keep theirs. */
export function relabelNetwork(tx: WriteTransaction, old: Network, spec: NetworkSpec): void {
  validateNetworkSpec(spec);
  const annotations = old.spec?.annotations && { ...old.spec.annotations, labels: spec.annotations?.labels ?? {} };
  tx.update('network', { ...old, spec: old.spec && { ...old.spec, annotations } });
}

/** Same code and text as SwarmKit, which passes on the error of its store. */
function checkName(tx: ReadTransaction, name: string): void {
  if (tx.find('network', by.name(name)).length > 0) {
    throw new SwarmError(Code.UNKNOWN, 'name conflicts with an existing object');
  }
}

function checkIngressUnused(tx: ReadTransaction): void {
  const user = tx.find('service', by.all()).find(({ spec }) => needsIngress(spec));
  if (user !== undefined) {
    throw refusal(`ingress network cannot be removed because service ${user.id} depends on it`);
  }
}

/** Ignores tasks of removed services, which are about to end, and services that only record something ended. */
function checkUnused(tx: ReadTransaction, networkId: string, automation: ControlContext['automation']): void {
  const users = tx.find('service', by.referencedNetwork(networkId));
  const service = users.find((user) => automation?.isHistory(tx, user) !== true);
  if (service !== undefined) throw refusal(`network ${networkId} is in use by service ${service.id}`);
  const task = tx
    .find('task', by.all())
    .filter((each) => refersToNetwork(each, networkId))
    .filter((each) => each.desiredState <= TaskState.RUNNING && !hasEnded(each))
    .find(({ serviceId }) => serviceId === '' || tx.get('service', serviceId) !== undefined);
  if (task !== undefined) throw refusal(`network ${networkId} is in use by task ${task.id}`);
}
