import {
  isSwarmImage,
  parseImageReference,
  SWARM_IMAGE_DOMAIN,
  type PlannedStep_ImageCause,
} from '../../../api/index.js';
import { cached } from '../../../base/index.js';
import { plainName } from '../../images/model/image-names.js';
import { HOST_LABEL } from '../../proxy/model/index.js';
import type { InputParts } from './input-parts.js';
import { isJob, mapValues, namedServicesOf, type NamedService, type Project } from './project.js';

/** The name of an image for each service. */
export type Images = ReadonlyMap<string, string>;

/** The images that come from this machine, by service. */
export type BuiltImages = ReadonlyMap<string, BuiltImage>;

/** An image that was built or found on this machine, under the name with which the swarm's services run it. */
export interface BuiltImage {
  readonly name: string;
  readonly architectures: readonly string[];
  /** A hash of the build's inputs: Dockerfile, options, files and base images. Undefined if they cannot be known. */
  readonly inputs?: string | undefined;
  readonly inputParts?: InputParts | undefined;
  /** Why it is not the image that the service runs. Empty if it is, or if the service runs no image of this build. */
  readonly causes?: readonly PlannedStep_ImageCause[];
  /**
   * Set if the stack keeps its deployed image, `name`, although this machine lacks that image. It is the id of the
   * image that this machine has just built from the same inputs, which can be inspected instead.
   */
  readonly equivalentId?: string | undefined;
}

/** An image that this machine supplies: Compose builds it, or a service asks for it with `pull_policy: never`. */
export interface LocalImage {
  /** The image's name on the engine that builds. */
  readonly name: string;
  /** The service for which Compose builds the image. Undefined if it is not built, as with `pull_policy: never`. */
  readonly builder: string | undefined;
  /** The image's name in the swarm, without the tag. */
  readonly repository: string;
  readonly users: readonly NamedService[];
}

/** The images that this machine supplies, each with the services that use it. */
export function localImagesOf(project: Project): readonly LocalImage[] {
  const bySource = Map.groupBy(namedServicesOf(project), (namedService) => sourceOf(namedService)?.name);
  return namedServicesOf(project).flatMap((source) => {
    const users = bySource.get(source.name);
    if (users === undefined) return [];
    const builder = source.service.build === undefined ? undefined : source.name;
    return [{ name: localNameOf(source), builder, repository: repositoryOf(source), users }];
  });
}

/**
 * The Compose keys that override those of a service while one deployment builds: a temporary `image`, and the usual
 * name as a further tag.
 */
export interface RunImage {
  readonly image: string;
  readonly build: { readonly tags: readonly string[] };
}

/**
 * Returns, by service, the keys that give each built image a temporary name which is unique to this deployment
 * (`runId`). Builds with a `service:` context get the image under that name too. The image also gets its usual name,
 * because other Dockerfiles may refer to the usual name in `FROM`.
 */
export function runImagesOf(project: Project, runId: string): ReadonlyMap<string, RunImage> {
  const contexts = namedServicesOf(project).flatMap(({ service }) =>
    Object.values(service.build?.additional_contexts ?? {}),
  );
  const builders = namedServicesOf(project).filter(
    (one) =>
      one.service.build !== undefined && (sourceOf(one)?.name === one.name || contexts.includes(`service:${one.name}`)),
  );
  return new Map(
    builders.map((namedService, at) => [
      namedService.name,
      { image: temporaryName(runId, String(at)), build: { tags: [localNameOf(namedService)] } },
    ]),
  );
}

/** A name that an image has only while one deployment (`runId`) builds. */
export function temporaryName(runId: string, suffix: string): string {
  return `${SWARM_IMAGE_DOMAIN}/building:${runId}-${suffix}`;
}

/** All names that a build of the project gives to images on this machine, normalised by `plainName`. */
export function builtNamesOf(project: Project): readonly string[] {
  const builders = namedServicesOf(project).filter(({ service }) => service.build !== undefined);
  return builders.flatMap((one) => [localNameOf(one), ...(one.service.build?.tags ?? [])]).map(plainName);
}

/**
 * The name, without a tag, under which the swarm runs the service's image. Undefined if the image does not come from
 * this machine.
 */
export function repositoryFor(namedService: NamedService): string | undefined {
  const source = sourceOf(namedService);
  return source && repositoryOf(source);
}

/**
 * Whether the service's image is built without `platform` or `build.platforms`. It then gets the platform of the engine
 * that builds.
 */
export function isBuiltForThisMachine(namedService: NamedService): boolean {
  const { build, platform } = sourceOf(namedService)?.service ?? {};
  return build !== undefined && platform === undefined && !('platforms' in build);
}

/**
 * The architectures of the service's image, if that image is copied to the nodes. Returns an empty list if they are
 * unknown, and undefined if the image comes from a registry.
 * @param localImages the architectures of the images on this machine, by name.
 */
export function copiedArchitecturesOf(
  namedService: NamedService,
  localImages: ReadonlyMap<string, string> | undefined,
): readonly string[] | undefined {
  const source = sourceOf(namedService);
  if (source === undefined || !isSwarmImage(repositoryOf(source))) return undefined;
  const { build, platform } = source.service;
  const platforms = platform === undefined ? build?.platforms : [platform];
  const found = localImages?.get(localNameOf(source));
  return platforms?.flatMap((one) => one.split('/')[1] ?? []) ?? (found === undefined ? [] : [found]);
}

/**
 * Sorts the project's services so that those which should name an image come first. Services with the same build share
 * one image, which gets its name and labels from the first of them. The service that named the deployed image stays
 * first, so that adding a service replaces no task of the others. A new stack prefers a service that takes requests, so
 * that the image is called shop-web and not shop-mailer.
 * @param deployed returns the image that a service has in the swarm.
 */
export function withBuildersFirst(project: Project, deployed: (namedService: NamedService) => string): Project {
  const deployedImages = namedServicesOf(project).map(deployed);
  const isNewStack = deployedImages.every((image) => image === '');
  const rankOf = (one: NamedService): number => {
    const { build, ports = [], labels, deploy } = one.service;
    if (build === undefined) return 0;
    if (isNewStack) return Number(ports.length > 0 || HOST_LABEL in { ...labels, ...deploy?.labels });
    const hasItsName = (image: string): boolean => image.startsWith(`${repositoryOf(one)}:`);
    // Rank 2: the service runs an image with its own name. Rank 1: only other services run such an image, as after a
    // deployment that was limited to those services.
    return hasItsName(deployed(one)) ? 2 : Number(deployedImages.some(hasItsName));
  };
  const namedServices = namedServicesOf(project).toSorted((a, b) => rankOf(b) - rankOf(a));
  return { ...project, services: Object.fromEntries(namedServices.map(({ name, service }) => [name, service])) };
}

/**
 * Finds the service after which this service's image is named, which may be the service itself. Undefined if the image
 * does not come from this machine. Services with the same build or image name share one image, so that a migration job
 * runs the same code as the application that starts after it.
 */
function sourceOf({ name, project }: NamedService): NamedService | undefined {
  return sourcesIn(project).get(name);
}

const sourcesIn = cached((project: Project): ReadonlyMap<string, NamedService | undefined> => {
  const namedServices = namedServicesOf(project);
  const builders = namedServices.filter(({ service }) => service.build !== undefined);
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
    namedServices.filter(({ service }) => service.pull_policy === 'never'),
    localNameOf,
  );
  return new Map(
    namedServices.map((namedService) => {
      const builder =
        namedService.service.build === undefined ? built.get(localNameOf(namedService))?.[0] : namedService;
      return [
        namedService.name,
        builder ? byRecipe.get(recipeOf(builder)) : localImages.get(localNameOf(namedService))?.[0],
      ];
    }),
  );
});

function localNameOf({ name, service, project }: NamedService): string {
  return (service.image ?? `${project.name}-${name}`.toLowerCase()).replace(/:latest$/, '');
}

/** Marks all builds to be pushed, if their names have a registry. */
export function withPushed(project: Project): Project {
  const services = mapValues(project.services, (service) =>
    service.build === undefined ? service : { ...service, build: { ...service.build, isPushed: true as const } },
  );
  return { ...project, services };
}

/**
 * The name, without a tag, under which the swarm runs an image from this machine. Only a name with an explicit registry
 * can be pushed, so shop/web is not published on Docker Hub. Other images are copied, and get the domain
 * `swarmkit.invalid`. If a copied image names a registry, that registry becomes a part of the path.
 * @param source the service after which the image is named.
 */
export function repositoryOf(source: NamedService, isPushed = source.service.build?.isPushed === true): string {
  const name = localNameOf(source);
  const { domain, path } = parseImageReference(name);
  const hasRegistry = source.service.build !== undefined && name.startsWith(`${domain}/`);
  if (!hasRegistry) return `${SWARM_IMAGE_DOMAIN}/${path.replace(/^library\//, '')}`;
  const folder = domain
    .toLowerCase()
    .match(/[a-z0-9]+/g)
    ?.join('.');
  return isPushed ? `${domain}/${path}` : `${SWARM_IMAGE_DOMAIN}/${folder}/${path}`;
}
