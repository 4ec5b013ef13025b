import { isSwarmImage, parseImageReference, SWARM_IMAGE_DOMAIN } from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { plainName } from '../../images/model/image-names.js';
import { HOST_LABEL } from '../../proxy/model/index.js';
import { isJob, mapValues, membersOf, type NamedService, type Project } from './project.js';

/** The name of an image for each service. */
export type Images = ReadonlyMap<string, string>;

/** By service: the image that it gets from this machine, under the name that it has in the swarm. */
export type BuiltImages = ReadonlyMap<string, BuiltImage>;

export interface BuiltImage {
  readonly name: string;
  readonly architectures: readonly string[];
  /** A digest of what it was built from. Undefined if that cannot be known. */
  readonly inputs?: string | undefined;
  /** Set if the stack keeps an image that this machine lacks: the id of this machine's build of the same inputs. */
  readonly equivalentId?: string | undefined;
}

/** An image that comes from this machine. */
export interface LocalImage {
  /** Its name on this machine's engine. */
  readonly name: string;
  /** The service for which Compose builds it. Undefined if it is there already. */
  readonly builder: string | undefined;
  /** Its name in the swarm, without the tag. */
  readonly repository: string;
  readonly users: readonly NamedService[];
}

export function localImagesOf(project: Project): readonly LocalImage[] {
  const bySource = Map.groupBy(membersOf(project), (member) => sourceOf(member)?.name);
  return membersOf(project).flatMap((source) => {
    const users = bySource.get(source.name);
    if (users === undefined) return [];
    const builder = source.service.build === undefined ? undefined : source.name;
    return [{ name: localNameOf(source), builder, repository: repositoryOf(source), users }];
  });
}

/** What overrides the keys of a service for one build. */
export interface RunImage {
  readonly image: string;
  readonly build: { readonly tags: readonly string[] };
}

/**
 * By service: a name that only this run builds, which `service:` contexts then use too. The image gets its usual name
 * as well, because Dockerfiles may begin with that.
 */
export function runImagesOf(project: Project, runId: string): ReadonlyMap<string, RunImage> {
  const contexts = membersOf(project).flatMap(({ service }) => Object.values(service.build?.additional_contexts ?? {}));
  const builders = membersOf(project).filter(
    (one) =>
      one.service.build !== undefined && (sourceOf(one)?.name === one.name || contexts.includes(`service:${one.name}`)),
  );
  return new Map(
    builders.map((member, at) => [
      member.name,
      { image: `${SWARM_IMAGE_DOMAIN}/building:${runId}-${at}`, build: { tags: [localNameOf(member)] } },
    ]),
  );
}

/** All names that a build of the project gives to images on this machine, as `plainName` writes them. */
export function builtNamesOf(project: Project): readonly string[] {
  const builders = membersOf(project).filter(({ service }) => service.build !== undefined);
  return builders.flatMap((one) => [localNameOf(one), ...(one.service.build?.tags ?? [])]).map(plainName);
}

/** Undefined if the image does not come from this machine. */
export function repositoryFor(member: NamedService): string | undefined {
  const source = sourceOf(member);
  return source && repositoryOf(source);
}

export function isBuiltForThisMachine(member: NamedService): boolean {
  const { build, platform } = sourceOf(member)?.service ?? {};
  return build !== undefined && platform === undefined && !('platforms' in build);
}

/**
 * The architectures of an image that is copied to the nodes, where `platform` and this machine do not tell them. Empty
 * if they are not known, and undefined for other images.
 * @param present those of the images on this machine, by name.
 */
export function copiedArchitecturesOf(
  member: NamedService,
  present: ReadonlyMap<string, string> | undefined,
): readonly string[] | undefined {
  const source = sourceOf(member);
  if (source === undefined || !isSwarmImage(repositoryOf(source))) return undefined;
  const { build, platform } = source.service;
  const platforms = platform === undefined ? build?.platforms : [platform];
  const found = present?.get(localNameOf(source));
  return platforms?.flatMap((one) => one.split('/')[1] ?? []) ?? (found === undefined ? [] : [found]);
}

/**
 * Of services with the same build, the first gives the image its name and labels. This puts those first that did so in
 * an earlier deployment, so that a service which is added replaces no task of the others. A new stack prefers a service
 * that takes requests, so that its shared image is called shop-web and not shop-mailer.
 * @param deployed the image that a service has in the swarm.
 */
export function withBuildersFirst(project: Project, deployed: (member: NamedService) => string): Project {
  const deployedImages = membersOf(project).map(deployed);
  const isNewStack = deployedImages.every((image) => image === '');
  const rankOf = (one: NamedService): number => {
    const { build, ports = [], labels, deploy } = one.service;
    if (build === undefined) return 0;
    if (isNewStack) return Number(ports.length > 0 || HOST_LABEL in { ...labels, ...deploy?.labels });
    const hasItsName = (image: string): boolean => image.startsWith(`${repositoryOf(one)}:`);
    // Others run its image without it if a deployment has named only those.
    return hasItsName(deployed(one)) ? 2 : Number(deployedImages.some(hasItsName));
  };
  const members = membersOf(project).toSorted((a, b) => rankOf(b) - rankOf(a));
  return { ...project, services: Object.fromEntries(members.map(({ name, service }) => [name, service])) };
}

/** Services with the same build or name share one image, so that a migration runs the very code that follows it. */
function sourceOf({ name, project }: NamedService): NamedService | undefined {
  return sourcesIn(project).get(name);
}

const sourcesIn = cached((project: Project): ReadonlyMap<string, NamedService | undefined> => {
  const members = membersOf(project);
  const builders = members.filter(({ service }) => service.build !== undefined);
  const recipeOf = ({ service }: NamedService): string =>
    JSON.stringify([service.build, service.platform, service.image]);
  const byRecipe = new Map(
    [...Map.groupBy(builders, recipeOf)].map(([recipe, alike]) => [
      recipe,
      alike.find((one) => !isJob(one)) ?? alike[0],
    ]),
  );
  const built = Map.groupBy(builders, localNameOf);
  const present = Map.groupBy(
    members.filter(({ service }) => service.pull_policy === 'never'),
    localNameOf,
  );
  return new Map(
    members.map((member) => {
      const builder = member.service.build === undefined ? built.get(localNameOf(member))?.[0] : member;
      return [member.name, builder ? byRecipe.get(recipeOf(builder)) : present.get(localNameOf(member))?.[0]];
    }),
  );
});

function localNameOf({ name, service, project }: NamedService): string {
  return (service.image ?? `${project.name}-${name}`.toLowerCase()).replace(/:latest$/, '');
}

/** The builds of these services are copied to the nodes in place of a push. */
export function withCopied(project: Project, names: readonly string[]): Project {
  const services = mapValues(project.services, (service, name) =>
    service.build !== undefined && names.includes(name)
      ? { ...service, build: { ...service.build, isCopied: true as const } }
      : service,
  );
  return { ...project, services };
}

/**
 * A name such as shop/web is not taken as a request to publish the image on Docker Hub. A copy in place of a push keeps
 * the registry in its name, which tells later deployments of it.
 */
export function repositoryOf(source: NamedService, isCopied = source.service.build?.isCopied === true): string {
  const name = localNameOf(source);
  const { domain, path } = parseImageReference(name);
  const hasRegistry = source.service.build !== undefined && name.startsWith(`${domain}/`);
  if (!hasRegistry) return `${SWARM_IMAGE_DOMAIN}/${path.replace(/^library\//, '')}`;
  const folder = domain
    .toLowerCase()
    .match(/[a-z0-9]+/g)
    ?.join('.');
  return isCopied ? `${SWARM_IMAGE_DOMAIN}/${folder}/${path}` : `${domain}/${path}`;
}
