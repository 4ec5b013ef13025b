import {
  isPredefinedNetwork,
  serviceNetworks,
  stackOf,
  wrongLabel,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { argv, commandLine } from '../../../base/index.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { basicAuthOf } from './basic-auth.js';
import { DNS_RECORDS, orderCommand, ownCertificateFor } from './certificates.js';
import { AUTH_LABEL, hasHostLabel, HOST_LABEL, hostsOf, HTTPS_LABEL, labelOf, routeKey, type Host } from './labels.js';
import { enabledProxy } from './records.js';
import { GrantedRoutes, servicesNamed } from './routes.js';

/** The remedy for a name that another stack has. */
const FOR_STACKS = 'choose another name, or remove it there first';
/**
 * The remedy if the stack that wants the name is a preview. The other stack is then usually production, which has a
 * wildcard route such as `*.example.com` that covers the preview's names.
 */
const FOR_PREVIEWS =
  'give the preview another domain: write a variable such as ${DOMAIN} in the label, and set it for the preview';

/** The spec that the same deployment gives to another service, if it changes that service. */
type SuccessorOf = (service: Service) => ServiceSpec | undefined;

/**
 * Refuses a service spec with routes that the service cannot get, or with an unusable auth label. Routes that the `old`
 * spec already has are not checked again.
 */
export function checkHosts(
  tx: ReadTransaction,
  { id, spec }: Pick<Service, 'id' | 'spec'>,
  old?: ServiceSpec,
  successorOf?: SuccessorOf,
): void {
  if (!hasHostLabel(spec)) return;
  const keyOf = (host: Host): string => `${routeKey(host)} ${host.isHttps}`;
  const existingKeys = stackOf(old) === stackOf(spec) ? hostsOf(old).map(keyOf) : [];
  const added = hostsOf(spec).filter((host) => !existingKeys.includes(keyOf(host)));
  const refuse = (label: string, problem: string | undefined): void => {
    if (problem) throw wrongLabel(label, spec?.annotations?.labels[label] ?? '', problem, '');
  };
  refuse(HOST_LABEL, networkProblem(tx, spec));
  for (const [label, hosts] of Map.groupBy(added, labelOf)) refuse(label, problemOf(hosts));
  refuse(AUTH_LABEL, authProblem(tx, spec, old));

  function problemOf(hosts: readonly Host[]): string | undefined {
    // The index does not know the names of successors.
    const deployed = successorOf === undefined ? [] : tx.find('service', by.stack(stackOf(spec) ?? ''));
    const others = [...servicesNamed(tx, hosts), ...deployed].filter((other) => other.id !== id);
    const granted = routesGrantedTo(others.map((other) => successorOf?.(other) ?? other.spec));
    const conflict = hosts.map((host) => granted.conflict(host, spec)).find(Boolean);
    if (conflict !== undefined) return `${conflict}: ${isPreviewTask(spec?.task) ? FOR_PREVIEWS : FOR_STACKS}`;
    if (enabledProxy(tx) === undefined) {
      return `the swarm has no proxy: an admin can run: ${commandLine(argv`swarmctl proxy enable`)}`;
    }
    const uncovered = hosts.find(
      ({ name, isHttps }) =>
        isHttps && name.startsWith('*') && !ownCertificateFor(tx, name) && !DNS_RECORDS.get(tx, name),
    );
    const add = commandLine(argv`swarmctl certificate add --cert FILE --key FILE`);
    return (
      uncovered &&
      `a wildcard needs a certificate first: run ${commandLine(orderCommand(uncovered.name))} or ${add}, or add the label ${HTTPS_LABEL}=false`
    );
  }
}

/**
 * Why the auth label is refused. A secret that was already invalid in the old spec is accepted, so that the service can
 * still be scaled or updated.
 */
function authProblem(
  tx: ReadTransaction,
  spec: ServiceSpec | undefined,
  old: ServiceSpec | undefined,
): string | undefined {
  const auth = basicAuthOf(tx, spec);
  if (auth === undefined) return undefined;
  // `basicAuthOf` caches its result for each stored secret, so it returns the same object if both specs use the same
  // secret. A missing secret gives a new object each time, and is always refused.
  return auth.problem !== '' && auth !== basicAuthOf(tx, old) ? auth.problem : undefined;
}

function routesGrantedTo(specs: readonly (ServiceSpec | undefined)[]): GrantedRoutes {
  const granted = new GrantedRoutes();
  for (const spec of specs) for (const host of hostsOf(spec)) granted.add(host, spec);
  return granted;
}

function networkProblem(tx: ReadTransaction, spec: ServiceSpec | undefined): string | undefined {
  const networks = serviceNetworks(spec).flatMap(({ target }) => tx.get('network', target) ?? []);
  const name = networks.find(isPredefinedNetwork)?.spec?.annotations?.name;
  return (
    name &&
    `in the network ${name}, the service has no virtual address for the proxy to connect to: remove the service from that network`
  );
}
