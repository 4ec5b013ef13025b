import {
  create,
  DriverSchema,
  ENCRYPTED_OPTION,
  hasEnded,
  IngressChangeSchema,
  IPAMOptionsSchema,
  isEncryptedNetwork,
  isIngressNetwork,
  mtuOf,
  needsIngress,
  networkDriverScope,
  NetworkSchema,
  NetworkSpecSchema,
  NodeStatus_State,
  OVERLAY_DRIVER,
  withLabels,
  wrongLabel,
  type Cluster,
  type ClusterSpec,
  type IngressChange,
  type Network,
  type NetworkOptionsChange,
  type NetworkSpec,
} from '../../../api/index.js';
import { invalid, refusal } from '../../../base/index.js';
import { by, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';
import { NETWORK_OPTIONS_LABEL } from './labels.js';
import {
  defaultNetworkOptions,
  INCOMPATIBLE_ENGINE_REMEDY,
  networkOptionsProblem,
  nodesWithIncompatibleEngine,
  optionTexts,
  type NetworkOptions,
} from './network-options.js';

/** The requested spec with the default options of networks: the stored ones, after the change if there is one. */
export function withNetworkOptions(
  tx: ReadTransaction,
  spec: ClusterSpec,
  old: Cluster,
  change: NetworkOptionsChange | undefined,
): ClusterSpec {
  const given = spec.annotations?.labels[NETWORK_OPTIONS_LABEL];
  const stored = old.spec?.annotations?.labels[NETWORK_OPTIONS_LABEL];
  if (given !== undefined && given !== stored) {
    throw wrongLabel(NETWORK_OPTIONS_LABEL, given, 'change it with swarmctl cluster update --network-opt', '');
  }
  if (change === undefined) return given === stored ? spec : withLabels(spec, { [NETWORK_OPTIONS_LABEL]: stored });
  checkChange(tx, change);
  const texts = optionTexts(changed(defaultNetworkOptions(old), change));
  return withLabels(spec, { [NETWORK_OPTIONS_LABEL]: texts.length === 0 ? undefined : texts.join(',') });
}

/** Whether the operator has chosen clear text, now or before. Networks of that time may outlast a later change. */
export function acceptsClearText(old: Cluster, change: NetworkOptionsChange | undefined): boolean {
  return old.acceptsClearText || change?.remove.includes(ENCRYPTED_OPTION) === true;
}

/**
 * Networks cannot change, so this replaces the ingress network, unless it is in use. One transaction does it: the swarm
 * is never without one, and no other network can take its subnet.
 */
export function changeIngress(
  tx: WriteTransaction,
  cluster: Cluster,
  change: NetworkOptionsChange,
  createNetwork: (spec: NetworkSpec | undefined) => void,
): IngressChange {
  const old = tx.find('network', by.all()).find(isIngressNetwork);
  if (old === undefined) return create(IngressChangeSchema);
  const options = changed({ ...defaultNetworkOptions(cluster), ...old.spec?.driverConfig?.options }, change);
  const next = create(NetworkSchema, { spec: successorSpec(old, options) });
  if (isEncryptedNetwork(next) === isEncryptedNetwork(old) && mtuOf(next) === mtuOf(old)) {
    return create(IngressChangeSchema);
  }
  const services = tx
    .find('service', by.all())
    .flatMap(({ spec }) => (needsIngress(spec) ? (spec?.annotations?.name ?? '') : []))
    .sort();
  const tasks = countLiveTasks(tx, old);
  const replaced = services.length === 0 && tasks === 0;
  if (replaced) {
    tx.remove('network', old.id);
    createNetwork(next.spec);
  }
  return create(IngressChangeSchema, { name: old.spec?.annotations?.name ?? '', replaced, services, tasks });
}

/**
 * Adds the swarm's default options to an overlay network. Its own values win, but none of them turns encryption off.
 */
export function withDefaultOptions(tx: ReadTransaction, spec: NetworkSpec): NetworkSpec {
  const defaults = defaultNetworkOptions(tx.find('cluster', by.all())[0]);
  if (Object.keys(defaults).length === 0 || networkDriverScope(spec.driverConfig) !== 'global') return spec;
  const driver = spec.driverConfig ?? create(DriverSchema, { name: OVERLAY_DRIVER });
  return { ...spec, driverConfig: { ...driver, options: { ...defaults, ...driver.options } } };
}

function checkChange(tx: ReadTransaction, change: NetworkOptionsChange): void {
  const problem = networkOptionsProblem(change);
  if (problem !== undefined) throw invalid(problem);
  const nodes = ENCRYPTED_OPTION in change.set ? nodesWithIncompatibleEngine(tx.find('node', by.all())) : [];
  if (nodes.length === 0) return;
  throw refusal(
    `cannot encrypt the swarm: no encrypted packet would pass between ${nodes.join(', ')} and other nodes; ${INCOMPATIBLE_ENGINE_REMEDY}`,
  );
}

function changed(options: NetworkOptions, { set, remove }: NetworkOptionsChange): NetworkOptions {
  return Object.fromEntries(Object.entries({ ...options, ...set }).filter(([key]) => !remove.includes(key)));
}

/** The same network with other options, and with the subnets that it was given. */
function successorSpec({ spec = create(NetworkSpecSchema), ipam }: Network, options: NetworkOptions): NetworkSpec {
  const driver = spec.ipam?.driver;
  return {
    ...spec,
    ingress: true,
    driverConfig: create(DriverSchema, { name: OVERLAY_DRIVER, options }),
    ipam: create(IPAMOptionsSchema, {
      // The first ingress network has a driver without a name, which no request may have.
      ...(driver === undefined || driver.name === '' ? {} : { driver }),
      configs: (ipam ?? spec.ipam)?.configs ?? [],
    }),
  };
}

/**
 * Counts the tasks in a network, with those that are stopping: a stock engine that has one keeps the old network until
 * it restarts.
 */
function countLiveTasks(tx: ReadTransaction, { id }: Network): number {
  return tx
    .find('task', by.all())
    .filter((task) => !hasEnded(task) && task.networks.some(({ network }) => network?.id === id))
    .filter(({ nodeId }) => (tx.get('node', nodeId)?.status?.state ?? NodeStatus_State.DOWN) !== NodeStatus_State.DOWN)
    .length;
}
