// What `swarmctl proxy enable` and `proxy disable` check and write.
import {
  create,
  hasRolledItselfBack,
  isDown,
  isEncryptedNetwork,
  isRunnable,
  nameOf,
  NetworkSpecSchema,
  nodeMatches,
  NodeSpec_Availability,
  OVERLAY_DRIVER,
  parseConstraints,
  ProxySettingsSchema,
  serviceNetworks,
  UpdateConfig_FailureAction,
  type EnableProxyRequest,
  type Network,
  type Node,
  type ProxySettings,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import {
  argv,
  commandLine,
  errorText,
  invalid,
  isSwarmError,
  listOf,
  parseIp,
  parseSubnet,
  refusal,
  subnetContains,
} from '../../../base/index.js';
import {
  createNetwork,
  removeService,
  draftService,
  storeService,
  type ChangeContext,
} from '../../../manager/control-api/index.js';
import { imageSetting } from '../../../specs/default-image.js';
import { sameEndpointSpec, sameTaskSpec } from '../../../specs/task-dirty.js';
import { by, type Store, type WriteTransaction } from '../../../store/index.js';
import { encryptsByDefault } from '../../encryption/model/index.js';
import { checkPorts, type AskNodes } from '../../inventory/model/port-conflicts.js';
import { newPortUses } from '../../inventory/model/port-uses.js';
import { HOST_LABEL } from '../model/labels.js';
import {
  DEFAULT_SETTINGS,
  enabledProxy,
  hostsOf,
  labelledServices,
  PROXY_NAME,
  putSettings,
  routesOf,
  storedSettings,
} from '../model/index.js';
import { proxyServiceSpec } from './proxy-service.js';

const PORT_MAX = 65_535;

/**
 * Creates the proxy's network and service, or updates them. Repeating the same request changes nothing.
 * @param image the image to run instead of the one in the proxy's settings, usually the same with its digest added.
 */
export function enableProxy(tx: WriteTransaction, request: EnableProxyRequest, context: ChangeContext, image?: string) {
  const wanted = requestedSettings(storedSettings(tx), request);
  const old = tx.get('service', wanted.serviceId);
  if (old === undefined && tx.find('service', by.name(PROXY_NAME)).length > 0) {
    throw refusal(`another service has the name ${PROXY_NAME}, which the proxy needs: remove or rename it`);
  }
  const placementWarnings = checkNodes(tx, wanted, old);
  const settings = request.isUpgrade && old ? wanted : ensureNetwork(tx, wanted, context);
  const spec = proxyServiceSpec({ ...settings, image: image ?? settings.image });
  const { id: serviceId } = writeProxy(tx, old, withRollback(spec, old), context);
  putSettings(tx, context.random, { ...settings, serviceId });
  const former = settings.networkId === wanted.networkId ? undefined : tx.get('network', wanted.networkId);
  const removal = former && commandLine(argv`docker network rm ${nameOf(former)}`);
  const moved = `the proxy and its services move to a new network; when they have, run ${removal}`;
  return {
    serviceId,
    warnings: [
      ...placementWarnings,
      ...trustWarnings(settings),
      ...(removal ? [moved] : []),
      ...attachAll(tx, settings, context),
    ],
  };
}

/**
 * Refuses ports that the proxy would newly publish if a container or a program on a node uses them. Returns warnings.
 */
export async function checkProxyPorts(
  store: Pick<Store, 'view'>,
  request: EnableProxyRequest,
  ask: AskNodes,
): Promise<readonly string[]> {
  const uses = store.view((tx) => {
    const swarm = { nodes: tx.find('node', by.all()), services: tx.find('service', by.all()), records: [] };
    return newPortUses([proxyServiceSpec(requestedSettings(storedSettings(tx), request))], swarm);
  });
  const { conflicts, warnings } = await checkPorts(uses, ask);
  if (conflicts.length === 0) return warnings.map(({ text }) => text);
  throw refusal(
    `${conflicts.map(({ text }) => text).join(', ')}, and the proxy would take its clients: ` +
      'choose other ports with --http-port and --https-port, or stop the holder first',
  );
}

/** Removes the proxy's service, and keeps its settings. Without `force`, it refuses while any route exists. */
export function disableProxy(tx: WriteTransaction, force: boolean, context: ChangeContext): void {
  const service = tx.get('service', enabledProxy(tx)?.serviceId ?? '');
  if (service === undefined) return;
  const names = [...new Set(routesOf(tx).map(({ name }) => name))];
  if (names.length > 0 && !force)
    throw refusal(`${listOf(names)} would no longer answer: add --force to disable it anyway`);
  removeService(tx, context, service);
}

/**
 * The proxy's stored or default settings, with the fields that the request names. Throws InvalidArgument for a wrong
 * value.
 */
export function requestedSettings(
  stored: ProxySettings | undefined,
  { settings, fields }: EnableProxyRequest,
): ProxySettings {
  const unknown = fields.find((field) => !Object.hasOwn(DEFAULT_SETTINGS, field));
  if (unknown !== undefined)
    throw invalid(`fields: ${unknown} is not one of ${Object.keys(DEFAULT_SETTINGS).join(', ')}`);
  const given = Object.entries(settings ?? {}).filter(([field]) => fields.includes(field));
  const wanted = {
    ...(stored ?? create(ProxySettingsSchema, DEFAULT_SETTINGS)),
    ...Object.fromEntries(given),
    ...imageSetting(stored, DEFAULT_SETTINGS.image, fields.includes('image') ? settings?.image : undefined),
  };
  const problem = problemIn(wanted);
  if (problem !== undefined) throw invalid(problem);
  return wanted;
}

function problemIn(settings: ProxySettings): string | undefined {
  const { email, acmeDirectory, acmeRoot, trustedProxies, httpPort, httpsPort } = settings;
  if (!/^([^\s@,]+@[^\s@,]+\.[^\s@,]+)?$/.test(email)) return '--email: must be one address, such as ops@example.org';
  if (acmeDirectory !== '' && !(acmeDirectory.startsWith('https://') && URL.canParse(acmeDirectory))) {
    return "--acme-directory: must be the https:// URL of a CA's directory, or none";
  }
  if (acmeRoot !== '' && (!acmeRoot.includes('-----BEGIN CERTIFICATE-----') || acmeRoot.includes('PRIVATE KEY'))) {
    return '--acme-root: must be a file with certificates in PEM, and no key';
  }
  const wrongProxy = trustedProxies.find((text) => (parseSubnet(text) ?? parseIp(text)) === undefined);
  if (wrongProxy !== undefined)
    return `--trusted-proxies ${JSON.stringify(wrongProxy)}: must be an address or a subnet, such as 192.0.2.0/24`;
  const wrongBalancer = settings.proxyProtocol.find(
    (text) => text.includes(':') || (parseSubnet(text) ?? parseIp(text)) === undefined,
  );
  if (wrongBalancer !== undefined) {
    return `--proxy-protocol ${JSON.stringify(wrongBalancer)}: must be the IPv4 address or subnet of a load balancer, such as 192.0.2.0/24`;
  }
  if (settings.subnet !== '' && !(/^[\d.]+\/(1[6-9]|2[0-4])$/.test(settings.subnet) && parseSubnet(settings.subnet))) {
    return '--subnet: must be an IPv4 subnet with a prefix length from 16 to 24, such as 10.200.0.0/20';
  }
  const arePorts = [httpPort, httpsPort].every((port) => port >= 1 && port <= PORT_MAX) && httpPort !== httpsPort;
  return arePorts ? undefined : `--http-port and --https-port: must be two different ports from 1 to ${PORT_MAX}`;
}

function trustWarnings({ proxyProtocol, trustedProxies }: ProxySettings): readonly string[] {
  const both = proxyProtocol.filter((one) => trustedProxies.includes(one));
  if (both.length === 0) return [];
  return [
    `remove ${listOf(both)} from --trusted-proxies: a TCP load balancer passes on any X-Forwarded headers that a client writes`,
  ];
}

/**
 * Refuses new constraints that no available node meets, because the proxy is a global service and would at once leave
 * all nodes. Constraints that the proxy already has only get a warning.
 */
function checkNodes(tx: WriteTransaction, { constraints }: ProxySettings, old: Service | undefined): readonly string[] {
  const parsed = parseConstraints(constraints);
  const serving = new Set(
    old &&
      tx
        .find('task', by.service(old.id))
        .filter(isRunnable)
        .map(({ nodeId }) => nodeId),
  );
  const matchingNodes = tx.find('node', by.all()).filter((node) => nodeMatches(parsed, node));
  const canServe = (node: Node): boolean =>
    serving.has(node.id) || (!isDown(node) && node.spec?.availability === NodeSpec_Availability.ACTIVE);
  if (constraints.length === 0 || matchingNodes.some(canServe)) return [];
  const isUnmatched = matchingNodes.length === 0;
  const lack = isUnmatched ? 'no node meets it' : 'the nodes that meet it are down, drained or paused';
  const remedy = isUnmatched ? 'label or add a node first' : 'bring one back first';
  const problem =
    `--constraint ${constraints.join()}: ${lack}, so the proxy can serve no site: ` +
    `${remedy}, correct the constraint, or remove it with --constraint none`;
  if (old?.spec?.task?.placement?.constraints.join() === constraints.join()) return [problem];
  throw refusal(problem);
}

/**
 * Creates the proxy's network if it has none. A network cannot be changed, so a new one is also created for another
 * subnet, or once the swarm encrypts networks by default.
 */
function ensureNetwork(tx: WriteTransaction, settings: ProxySettings, context: ChangeContext): ProxySettings {
  const current = tx.get('network', settings.networkId);
  const { subnet } = settings;
  const isEncryptedEnough =
    current && (isEncryptedNetwork(current) || !encryptsByDefault(tx.find('cluster', by.all())[0]));
  if (isEncryptedEnough && (subnet === '' || subnetsOf(current).includes(subnet))) return settings;
  const overlapping = tx
    .find('network', by.all())
    .find((network) => subnetsOf(network).some((other) => overlap(subnet, other)));
  if (overlapping !== undefined) {
    throw refusal(
      `--subnet ${subnet}: the proxy's new network would overlap network ${nameOf(overlapping)}: choose another subnet`,
    );
  }
  let name = PROXY_NAME;
  for (let number = 2; tx.find('network', by.name(name)).length > 0; number++) name = `${PROXY_NAME}-${number}`;
  const spec = create(NetworkSpecSchema, {
    annotations: { name },
    driverConfig: {
      name: OVERLAY_DRIVER,
      options: isEncryptedEnough ? { ...current.spec?.driverConfig?.options } : {},
    },
    ...(subnet !== '' && { ipam: { configs: [{ subnet }] } }),
  });
  const formerNetworkIds = [...settings.formerNetworkIds, settings.networkId].filter(Boolean);
  return { ...settings, networkId: createNetwork(tx, context, spec).id, formerNetworkIds };
}

function subnetsOf({ ipam, spec }: Network): readonly string[] {
  return [...(ipam?.configs ?? []), ...(spec?.ipam?.configs ?? [])].map(({ subnet }) => subnet);
}

function overlap(one: string, other: string): boolean {
  const holds = (outer: string, inner: string): boolean => {
    const subnet = parseSubnet(outer);
    const address = parseIp(inner.split('/')[0] ?? '');
    return subnet !== undefined && address !== undefined && subnetContains(subnet, address);
  };
  return holds(one, other) || holds(other, one);
}

/**
 * Makes a failed update of the proxy roll back, unless it changes the network or the ports. The routes and the other
 * services already rely on the new network and ports, so a rollback would break them.
 */
function withRollback(spec: ServiceSpec, old: Service | undefined): ServiceSpec {
  const keepsNetwork = serviceNetworks(old?.spec)[0]?.target === serviceNetworks(spec)[0]?.target;
  if (!keepsNetwork || !sameEndpointSpec(old?.spec?.endpoint, spec.endpoint)) return spec;
  return { ...spec, update: spec.update && { ...spec.update, failureAction: UpdateConfig_FailureAction.ROLLBACK } };
}

function writeProxy(
  tx: WriteTransaction,
  old: Service | undefined,
  spec: ServiceSpec,
  context: ChangeContext,
): Service {
  const isSame = sameTaskSpec(old?.spec?.task, spec.task) && sameEndpointSpec(old?.spec?.endpoint, spec.endpoint);
  // An unchanged spec is not written, except after an automatic rollback: writing it then clears the failed update's
  // status.
  if (old && isSame && !hasRolledItselfBack(old)) return old;
  try {
    return write(tx, old?.id ?? '', spec, context);
  } catch (error) {
    if (!isSwarmError(error) || error.details['port'] === undefined) throw error;
    throw refusal(
      `${error.message}: free it, or choose other ports with --http-port and --https-port. To move that service ` +
        `behind the proxy, begin on other ports, give it the label ${HOST_LABEL} instead of its port, and then ` +
        'repeat this command with --http-port 80 --https-port 443',
    );
  }
}

/**
 * Attaches the services that have a host label but are not yet in the proxy's network. Returns a warning for each
 * service that cannot be attached.
 */
function attachAll(tx: WriteTransaction, { networkId }: ProxySettings, context: ChangeContext): readonly string[] {
  return labelledServices(tx).flatMap(({ id, spec }) => {
    if (spec === undefined || hostsOf(spec).length === 0) return [];
    if (serviceNetworks(spec).some(({ target }) => target === networkId)) return [];
    try {
      write(tx, id, spec, context);
      return [];
    } catch (error) {
      if (!isSwarmError(error)) throw error;
      return `service ${nameOf({ spec })} gets no route: ${errorText(error)}`;
    }
  });
}

function write(tx: WriteTransaction, serviceId: string, spec: ServiceSpec, context: ChangeContext): Service {
  return storeService(tx, context, draftService(tx, context, { serviceId, spec, rollback: false }));
}
