import {
  isIngressNetwork,
  isInternalSecret,
  nameOf,
  needsIngress,
  PortConfig_PublishMode,
  unlessInternal,
  serviceNetworks,
  stackOf,
  type Network,
  type PortConfig,
  type Service,
  type ServiceSpec,
} from '../../api/index.js';
import { Code, invalid, refusal, SwarmError } from '../../base/index.js';
import { checkFixedAddresses } from '../../features/ports/model/fixed-addresses.js';
import {
  fixedKeys,
  holdersOfPorts,
  holdsPrivatePort,
  portKey,
  privatePortsOf,
  publishedPorts,
  PUBLISH_LABEL,
  type PrivatePort,
} from '../../features/ports/model/index.js';
import { sameEndpointSpec } from '../../specs/task-dirty.js';
import { by, type ReadTransaction } from '../../store/index.js';
import type { ChangeContext } from './deps.js';
import { counted } from './errors.js';

/** Refuses networks that do not exist, the ingress network, and addresses that the service cannot have. */
export function checkNetworks(tx: ReadTransaction, spec: ServiceSpec, successorOf: ChangeContext['successorOf']): void {
  for (const { target } of serviceNetworks(spec)) {
    const network = tx.get('network', target);
    if (network === undefined) throw invalid(`network ${target} not found`);
    if (isIngressNetwork(network)) {
      const name = JSON.stringify(network.spec?.annotations?.name ?? '');
      throw invalid(`Service cannot be explicitly attached to the ingress network ${name}`);
    }
  }
  checkFixedAddresses(tx, spec, successorOf);
  if (privatePortsOf(spec.task).length === 0 || needsIngress(spec)) return;
  checkPublishable(serviceNetworks(spec).flatMap(({ target }) => tx.get('network', target) ?? []));
}

/** The engine would ignore the ports. In the host's network, the task would even listen on every address. */
function checkPublishable(networks: readonly Network[]): void {
  const publishes = ({ spec }: Network): boolean =>
    spec?.internal !== true && !['host', 'macvlan', 'ipvlan'].includes(spec?.driverConfig?.name ?? '');
  if (networks.length === 0 || networks.some(publishes)) return;
  const names = networks.map(({ spec }) => spec?.annotations?.name).join(', ');
  throw invalid(
    `label ${PUBLISH_LABEL}: no port can be published from ${counted('network', networks.length)} ${names}: use an overlay or bridge network that is not internal`,
  );
}

/** Refuses a service that publishes ports through the routing mesh when there is no ingress network. */
export function checkIngress(tx: ReadTransaction, spec: ServiceSpec | undefined): void {
  if (needsIngress(spec) && !tx.find('network', by.all()).some(isIngressNetwork)) {
    throw refusal('service needs ingress network, but no ingress network is present');
  }
}

/** Refuses references to secrets and configs that do not exist under the given name. */
export function checkReferences(tx: ReadTransaction, spec: ServiceSpec): void {
  const ids = spec.task?.resourceReferences.map(({ resourceId }) => resourceId) ?? [];
  refuseMissing(
    'secret',
    ids.filter((id) => isInternalSecret(tx.get('secret', id))),
  );
  const runtime = spec.task?.runtime;
  if (runtime?.case !== 'container') return;
  const { secrets, configs } = runtime.value;
  refuseMissing(
    'secret',
    secrets
      .filter(
        ({ secretId, secretName }) =>
          unlessInternal(tx.get('secret', secretId))?.spec?.annotations?.name !== secretName,
      )
      .map(({ secretName }) => secretName),
  );
  refuseMissing(
    'config',
    configs
      .filter(({ configId, configName }) => tx.get('config', configId)?.spec?.annotations?.name !== configName)
      .map(({ configName }) => configName),
  );
}

function refuseMissing(kind: string, names: readonly string[]): void {
  if (names.length > 0) throw invalid(`${counted(kind, names.length)} not found: ${names.join(', ')}`);
}

/**
 * Refuses a port that another service has published, by its spec or by its allocated endpoint. Several services may
 * publish the same port in host mode: the scheduler keeps them apart.
 */
export function checkPorts(
  tx: ReadTransaction,
  spec: ServiceSpec,
  before: Service | undefined,
  successorOf?: ChangeContext['successorOf'],
): void {
  if (sameEndpointSpec(spec.endpoint, before?.spec?.endpoint) && !holdsPrivatePort(spec.task)) return;
  const ingress = publishedPorts(spec, PortConfig_PublishMode.INGRESS);
  const host = new Set([...publishedPorts(spec, PortConfig_PublishMode.HOST), ...fixedKeys(privatePortsOf(spec.task))]);
  if (ingress.size === 0 && host.size === 0) return;
  // The index does not know the ports of successors.
  const deployed = successorOf === undefined ? [] : tx.find('service', by.stack(stackOf(spec) ?? ''));
  for (const service of [...holdersOfPorts(tx, spec), ...deployed]) {
    if (service.id === before?.id) continue;
    const successor = successorOf?.(service);
    const { task, endpoint } = successor ?? service.spec ?? {};
    const allocated = (service.endpoint?.ports ?? []).filter(
      (port) =>
        successor === undefined || !service.endpoint?.spec?.ports.some((asked) => portKey(asked) === portKey(port)),
    );
    const held = privatePortsOf(task).find((port) => ingress.has(portKey(port)));
    if (held !== undefined) throw portInUse(held, service, `a private port (label ${PUBLISH_LABEL})`);
    for (const port of [...(endpoint?.ports ?? []), ...allocated]) {
      const taken = ingress.has(portKey(port));
      if (port.publishMode === PortConfig_PublishMode.HOST) {
        if (taken) throw portInUse(port, service, 'a host-published port');
      } else if (taken || host.has(portKey(port))) {
        throw portInUse(port, service, 'an ingress port');
      }
    }
  }
}

function portInUse(port: PortConfig | PrivatePort, service: Service, how: string): Error {
  const name = nameOf(service);
  const text = `port '${port.publishedPort}' is already in use by service '${name}' (${service.id}) as ${how}`;
  return new SwarmError(Code.INVALID_ARGUMENT, text, { details: { port: port.publishedPort } });
}
