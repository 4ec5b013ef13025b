import { isSwarmImage, parseImageReference, SWARM_IMAGE_DOMAIN } from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { plainName } from '../../images/model/image-names.js';
import { HOST_LABEL } from '../../proxy/model/index.js';
import { isJob, mapValues, membersOf, type NamedService, type Project } from './project.js';

/** The name of an image for each service. */
export type Images = ReadonlyMap<string, string>;

/** The images that come from this machine, by service. */
export type BuiltImages = ReadonlyMap<string, BuiltImage>;

/** An image from this machine, under the name that it has in the swarm. */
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
  /** The service for which Compose builds it. Undefined if it is not built, as with `pull_policy: never`. */
  readonly builder: string | undefined;
  /** Its name in the swarm, without the tag. */
  readonly repository: string;
  readonly users: readonly NamedService[];
}

/** The images that this machine supplies, each with the services that use it. */
export function localImagesOf(project: Project): readonly LocalImage[] {
  const bySource = Map.groupBy(membersOf(project), (member) => sourceOf(member)?.name);
  return membersOf(project).flatMap((source) => {
    const users = bySource.get(source.name);
    if (users === undefined) return [];
    const builder = source.service.build === undefined ? undefined : source.name;
    return [{ name: localNameOf(source), builder, repository: repositoryOf(source), users }];
  });
}

/** The keys that override a service during one build. */
export interface RunImage {
  readonly image: string;
  readonly build: { readonly tags: readonly string[] };
}

/**
 * Gives each built service a temporary image name that is unique to this run, and that `service:` contexts use too. The
 * image also gets its usual name, because other Dockerfiles may name that in `FROM`.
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

/** The swarm's name, without a tag, for the service's image. Undefined if the image does not come from this machine. */
export function repositoryFor(member: NamedService): string | undefined {
  const source = sourceOf(member);
  return source && repositoryOf(source);
}

/** Whether the service's image is built without a named platform, and so for that of the builder. */
export function isBuiltForThisMachine(member: NamedService): boolean {
  const { build, platform } = sourceOf(member)?.service ?? {};
  return build !== undefined && platform === undefined && !('platforms' in build);
}

/**
 * The architectures of an image that is copied to the nodes. Empty if they are unknown, and undefined for other images.
 * @param localImages the architectures of the images on this machine, by name.
 */
export function copiedArchitecturesOf(
  member: NamedService,
  localImages: ReadonlyMap<string, string> | undefined,
): readonly string[] | undefined {
  const source = sourceOf(member);
  if (source === undefined || !isSwarmImage(repositoryOf(source))) return undefined;
  const { build, platform } = source.service;
  const platforms = platform === undefined ? build?.platforms : [platform];
  const found = localImages?.get(localNameOf(source));
  return platforms?.flatMap((one) => one.split('/')[1] ?? []) ?? (found === undefined ? [] : [found]);
}

/**
 * Orders the services. Of those with the same build, the first gives the image its name and labels. The one that did so
 * before stays first, so that adding a service replaces no task of the others. A new stack prefers a service that takes
 * requests, so that the image is called shop-web and not shop-mailer.
 * @param deployed returns the image that a service has in the swarm.
 */
export function withBuildersFirst(project: Project, deployed: (member: NamedService) => string): Project {
  const deployedImages = membersOf(project).map(deployed);
  const isNewStack = deployedImages.every((image) => image === '');
  const rankOf = (one: NamedService): number => {
    const { build, ports = [], labels, deploy } = one.service;
    if (build === undefined) return 0;
    if (isNewStack) return Number(ports.length > 0 || HOST_LABEL in { ...labels, ...deploy?.labels });
    const hasItsName = (image: string): boolean => image.startsWith(`${repositoryOf(one)}:`);
    // Other services may run its image while it does not, if a deployment has named only those.
    return hasItsName(deployed(one)) ? 2 : Number(deployedImages.some(hasItsName));
  };
  const members = membersOf(project).toSorted((a, b) => rankOf(b) - rankOf(a));
  return { ...project, services: Object.fromEntries(members.map(({ name, service }) => [name, service])) };
}

/**
 * The service that supplies this one's image, if that comes from this machine. Services with the same build or image
 * name share one image, so that a migration runs the same code as the server after it.
 */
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
  const localImages = Map.groupBy(
    members.filter(({ service }) => service.pull_policy === 'never'),
    localNameOf,
  );
  return new Map(
    members.map((member) => {
      const builder = member.service.build === undefined ? built.get(localNameOf(member))?.[0] : member;
      return [member.name, builder ? byRecipe.get(recipeOf(builder)) : localImages.get(localNameOf(member))?.[0]];
    }),
  );
});

function localNameOf({ name, service, project }: NamedService): string {
  return (service.image ?? `${project.name}-${name}`.toLowerCase()).replace(/:latest$/, '');
}

/** Marks the builds of these services to be copied to the nodes instead of pushed. */
export function withCopied(project: Project, names: readonly string[]): Project {
  const services = mapValues(project.services, (service, name) =>
    service.build !== undefined && names.includes(name)
      ? { ...service, build: { ...service.build, isCopied: true as const } }
      : service,
  );
  return { ...project, services };
}

/**
 * The swarm's name, without a tag, for an image from this machine. Only a name with an explicit registry is pushed, so
 * shop/web is not published on Docker Hub. A copied image keeps the registry in its path, which later deployments
 * recognise.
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
