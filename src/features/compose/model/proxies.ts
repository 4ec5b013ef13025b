import { containerOfSpec, imageOfSpec, stackOf, type Service } from '../../../api/index.js';
import { withoutPins } from '../../../specs/data-pin.js';
import { EXPOSE_LABEL } from '../../groups/model/labels.js';
import { SWARM_PROVIDER, TRAEFIK_IMAGE } from '../../proxy/model/own-traefik.js';
import { hasComposeDefaults } from './defaults.js';
import { ownerOf } from './network-mode.js';
import { deployedPinOf, isConstrained, isSpread, projectNodeIdOf, type DeployTarget } from './placement.js';
import { isGlobal, namedServicesOf, type Named, type NamedService, type Project } from './project.js';
import type { Remarks } from './remarks.js';

/** The labels and the variable with which a container asks Traefik, Caddy or nginx-proxy for a route. */
const ROUTE_LABEL = /^(traefik\.|caddy(_\d+)?$)/;
const ROUTE_VARIABLE = /^VIRTUAL_HOST/;

/**
 * The label that tells Traefik in which network to reach a container. Without the label, Traefik may choose the network
 * of the routing mesh.
 */
const TRAEFIK_NETWORK = 'traefik.docker.network';

/**
 * Adds the labels and constraints with which programs that read the engine's socket, such as proxies, find the
 * project's containers. Such a program sees only the containers of its own node. A backend is a service that asks for a
 * route.
 */
export class Proxies {
  /** The services of the project that read the socket. */
  readonly readers: readonly NamedService[];
  /**
   * The names of the backends. If a backend is a sidecar, the service whose network it uses counts as a backend too.
   */
  readonly #backends: ReadonlySet<string>;
  readonly #traefik: NamedService | undefined;
  readonly #usesTraefik: boolean;

  constructor(
    project: Project,
    private readonly deployTarget: DeployTarget,
  ) {
    const namedServices = namedServicesOf(project);
    const backends = namedServices.filter(asksForRoute);
    this.readers = namedServices.filter(readsContainers);
    this.#backends = new Set(
      backends.flatMap((namedService) => [namedService.name, ownerOf(namedService)?.name ?? namedService.name]),
    );
    this.#traefik = namedServices.find(isTraefik);
    this.#usesTraefik =
      this.#traefik !== undefined ||
      backends.some((namedService) => labelsOf(namedService).some((key) => key.startsWith('traefik.')));
  }

  isBackend({ name }: NamedService): boolean {
    return this.#backends.has(name);
  }

  /** The container labels that Compose would set, and that proxies read. They override the service's own `labels`. */
  labelsFor(namedService: NamedService): Named<string | undefined> {
    const { name, service, project } = namedService;
    const isWatched = this.readers.length > 0 || this.isBackend(namedService);
    if (!isWatched || !hasComposeDefaults(namedService, this.deployTarget)) return {};
    const targets = (service.ports ?? []).map(({ target, protocol = 'tcp' }) => `${target}/${protocol}`);
    const network = this.#usesTraefik ? this.#networkFor(namedService) : undefined;
    return {
      'com.docker.compose.project': project.name,
      'com.docker.compose.service': name,
      [EXPOSE_LABEL]: [...new Set([...(service.expose ?? []), ...targets])].join(',') || undefined,
      ...(network !== undefined && { [TRAEFIK_NETWORK]: network }),
    };
  }

  /**
   * For a backend in an external network, returns the constraints that put it on the node of another stack's proxy. If
   * no such proxy is deployed yet, the backend is pinned to the project's node, where the proxy will probably run.
   */
  constraintsFor(namedService: NamedService, remarks: Remarks): readonly string[] {
    const { deployTarget } = this;
    const isShared = networksOf(namedService).some(({ external }) => external === true);
    if (!isShared || this.readers.length > 0 || !this.isBackend(namedService)) return [];
    if (isSpread(namedService) || isConstrained(namedService) || !hasComposeDefaults(namedService, deployTarget))
      return [];
    const proxy = deployTarget.services.find(
      (one) => stackOf(one.spec) !== namedService.project.name && isDeployedProxy(one),
    );
    if (proxy?.spec?.mode.case === 'global') return [];
    const constraints =
      proxy === undefined
        ? [`node.id==${deployedPinOf(namedService, deployTarget) ?? projectNodeIdOf(deployTarget)}`]
        : withoutPins(proxy.spec?.task?.placement?.constraints ?? []).filter((one) => /^node\.(?!platform)/.test(one));
    const hostname = deployTarget.hostnames.get(
      constraints.find((one) => one.startsWith('node.id=='))?.split('==')[1] ?? '',
    );
    if (hostname !== undefined && deployTarget.nodes.length > 1) {
      remarks.note('home', `services.${namedService.name}`, `runs only on ${hostname}, where a proxy finds it`);
    }
    return constraints;
  }

  /** Notes the services that a reader of the socket may not find, because nothing keeps them on the reader's node. */
  noteMissed(missed: readonly NamedService[], remarks: Remarks): void {
    if (this.deployTarget.nodes.length < 2 || this.readers.every(isSpread)) return;
    for (const namedService of missed.filter(({ service }) => !isGlobal(service))) {
      const isOld =
        !hasComposeDefaults(namedService, this.deployTarget) && !isSpread(namedService) && !isConstrained(namedService);
      if (!isOld && !this.isBackend(namedService)) continue;
      const text = `its tasks may run on other nodes, where ${this.readers[0]?.name} does not find them in the engine's socket`;
      const remedy = isOld ? 'deploy once with --new-defaults' : 'remove preferences and max_replicas_per_node';
      remarks.note('engine-socket', `services.${namedService.name}`, text, { remedy });
    }
  }

  /**
   * Chooses the network in which Traefik reaches the service. It is the network that the service's label names, else a
   * network that Traefik is in, else an external network, else the service's first network.
   */
  #networkFor(namedService: NamedService): string | undefined {
    const own = networksOf(namedService);
    const reachable = this.#traefik === undefined ? [] : networksOf(this.#traefik).map(({ name }) => name);
    const chosen =
      own.find(({ name }) => name === namedService.service.labels?.[TRAEFIK_NETWORK]) ??
      own.find(({ name }) => reachable.includes(name)) ??
      own.find(({ external }) => external === true) ??
      own[0];
    return chosen?.name;
  }
}

function readsContainers({ service: { volumes = [], command, environment = {} } }: NamedService): boolean {
  return (
    volumes.some(isSocket) && ![...(command ?? []), ...Object.keys(environment)].some((one) => SWARM_PROVIDER.test(one))
  );
}

function isSocket({ source = '' }: { readonly source?: string }): boolean {
  return source.endsWith('/docker.sock');
}

function isDeployedProxy({ spec }: Service): boolean {
  const readsSocket = containerOfSpec(spec?.task)?.mounts.some(isSocket) === true;
  return readsSocket && (/traefik|caddy|proxy|docker-gen/.test(imageOfSpec(spec?.task)) || hasPorts(spec));
}

function hasPorts(spec: Service['spec']): boolean {
  return spec?.endpoint?.ports.some(({ targetPort }) => targetPort === 80 || targetPort === 443) === true;
}

function isTraefik({ service: { image = '', command } }: NamedService): boolean {
  return TRAEFIK_IMAGE.test(image) || command?.some((word) => word.startsWith('--providers.docker')) === true;
}

function asksForRoute(namedService: NamedService): boolean {
  const { labels, environment = {} } = namedService.service;
  if (labels?.['traefik.enable'] === 'false') return false;
  return (
    labelsOf(namedService).some((key) => ROUTE_LABEL.test(key)) ||
    Object.keys(environment).some((key) => ROUTE_VARIABLE.test(key))
  );
}

function labelsOf({ service }: NamedService): readonly string[] {
  return Object.keys(service.labels ?? {});
}

function networksOf({
  service,
  project,
}: NamedService): readonly { readonly name: string; readonly external?: boolean }[] {
  return Object.keys(service.networks ?? {}).flatMap((key) => project.networks?.[key] ?? []);
}
