import {
  CompareProjectRequestSchema,
  containerOfSpec,
  create,
  nameOf,
  type CompareProjectRequest,
  type ContainerDifference,
  type ServiceSpec,
  type StackItem,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { digestOfValue } from '../../adoption/model/digests.js';
import { isImageOf, plainName } from '../../images/model/image-names.js';
import { comparedContainers, runningDigest, type MatchedContainer } from './adoption.js';
import { repositoryFor } from './builds.js';
import { hasAddress } from './ports.js';
import { isGlobal, isJob, namedServicesOf, replicasOf, type NamedService, type Project } from './project.js';

/**
 * Lists how the stack's services would differ from Compose's containers, each as `SERVICE: text`. It compares images,
 * variables, ports and replicas, and never prints the value of a variable.
 * @param reported the differences that the project's node has found. The node compares all other options of the
 * containers.
 */
export function takeoverDifferences(
  project: Project,
  matches: readonly MatchedContainer[],
  reported: readonly ContainerDifference[],
): readonly string[] {
  const compared = comparedContainers(matches);
  const ofContainer = (namedService: NamedService, matched: MatchedContainer): readonly Text[] => [
    ofImage(namedService, matched),
    ...ofSettings(matched, reported),
  ];
  return namedServicesOf(project).flatMap((namedService) => {
    const own = compared.filter((matched) => matched.namedService.name === namedService.name);
    const texts =
      own.length === 0
        ? ['is new']
        : [ofReplicas(namedService, own), ...own.flatMap((matched) => ofContainer(namedService, matched))];
    return [...new Set(texts)].flatMap((text) => (text ? `${namedService.name}: ${text}` : []));
  });
}

/**
 * Whether the Compose files give the container's service other settings or another image. An image that this
 * machine builds or supplies does not count, because nothing shows that it has changed.
 */
export function isChangedByFiles(
  namedService: NamedService,
  matched: MatchedContainer,
  reported: readonly ContainerDifference[],
): boolean {
  const hasOtherImage = repositoryFor(namedService) === undefined && ofImage(namedService, matched) !== false;
  return hasOtherImage || ofSettings(matched, reported).some(Boolean);
}

/**
 * Makes the request with which the project's node compares each container with its service's spec. The request holds no
 * variables and no registry logins.
 */
export function comparisonRequest(
  project: Project,
  { nodeId, matches }: { readonly nodeId: string; readonly matches: readonly MatchedContainer[] },
  items: readonly StackItem[],
): CompareProjectRequest {
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  const replacements = comparedContainers(matches).flatMap(({ namedService, container }) => {
    const spec = specs.find((one) => nameOf({ spec: one }) === `${project.name}_${namedService.name}`);
    return spec === undefined ? [] : [[container.id, comparedPart(spec, project)] as const];
  });
  return create(CompareProjectRequestSchema, {
    nodeId,
    replacements: Object.fromEntries(replacements),
    networks: items.flatMap(({ object }) => (object.case === 'network' ? object.value : [])),
  });
}

/**
 * The part of a spec that the node compares. It has no variables and no registry login. It also lacks the secrets and
 * configs from `content` or `environment`, because Compose copies those into a container instead of mounting them.
 */
function comparedPart(spec: ServiceSpec, project: Project): ServiceSpec {
  const container = containerOfSpec(spec.task);
  if (spec.task === undefined || container === undefined) return spec;
  const isCopied = (kind: 'secrets' | 'configs', name: string): boolean =>
    Object.values(project[kind] ?? {}).some(
      (payload) => payload.name === name && (payload.environment ?? payload.content) !== undefined,
    );
  const value = {
    ...container,
    env: [],
    pullOptions: undefined,
    secrets: container.secrets.filter(({ secretName }) => !isCopied('secrets', secretName)),
    configs: container.configs.filter(({ configName }) => !isCopied('configs', configName)),
  };
  return { ...spec, task: { ...spec.task, runtime: { case: 'container', value } } };
}

/** The description of a difference, or false if there is none. */
type Text = string | false;

function ofSettings(matched: MatchedContainer, reported: readonly ContainerDifference[]): readonly Text[] {
  return [
    ...ofVariables(matched),
    ofPorts(matched),
    ...reported.flatMap(({ containerId, text }) => (containerId === matched.container.id ? text : [])),
  ];
}

function ofReplicas(namedService: NamedService, matches: readonly MatchedContainer[]): Text {
  const running = matches.filter(({ container }) => container.isRunning).length;
  const wanted = replicasOf(namedService.service);
  const hasEnded = running === 0 && wanted === 1 && /^(no|on-failure)/.test(namedService.service.restart ?? 'no');
  if (isJob(namedService) || (hasEnded && !isGlobal(namedService.service)))
    return 'runs again, as with docker compose up';
  if (isGlobal(namedService.service)) return 'runs on every node';
  return running !== wanted && `replicas: ${running} -> ${wanted}`;
}

function ofImage(namedService: NamedService, { details }: MatchedContainer): Text {
  const { image = '', build } = namedService.service;
  if (repositoryFor(namedService) !== undefined)
    return build === undefined ? `gets the manager's image ${image}` : 'its image is built from this checkout';
  if (image === details.imageId) return false;
  if (!isImageOf(image, plainName(details.image))) return `image: ${details.image} -> ${image}`;
  return details.hasTagMoved && runningDigest(details) === undefined && `the tag ${image} has moved to another image`;
}

function ofVariables({ namedService, details: { variables, imageVariables } }: MatchedContainer): readonly Text[] {
  const { environment = {} } = namedService.service;
  const kindOf = (name: string): string => {
    const value = environment[name] ?? undefined;
    if (value === undefined) return Object.hasOwn(variables, name) && !imageVariables.includes(name) ? 'removed' : '';
    if (!Object.hasOwn(variables, name)) return 'added';
    if (variables[name] === digestOfValue(value)) return '';
    return value === '' ? 'emptied' : 'changed';
  };
  const byKind = Map.groupBy(Object.keys({ ...variables, ...environment }).sort(), kindOf);
  return [...byKind].map(([kind, names]) => kind !== '' && `${kind} variables: ${names.join(', ')}`);
}

function ofPorts({ namedService: { service }, details }: MatchedContainer): Text {
  const portText = (host_ip: string, mapping: string): string =>
    hasAddress({ host_ip, target: 0 }) ? `${host_ip}:${mapping}` : mapping;
  const listed = (ports: readonly string[]): string => listOf([...new Set(ports)], Infinity) || 'none';
  const before = listed(details.ports.map(({ address, mapping }) => portText(address, mapping)));
  const after = listed(
    (service.ports ?? []).map(({ host_ip = '', published = '', target, protocol = 'tcp' }) =>
      portText(host_ip, `${published}:${target}/${protocol}`),
    ),
  );
  return before !== after && `ports: ${before} -> ${after}`;
}
