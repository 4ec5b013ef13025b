import { isDeepStrictEqual } from 'node:util';

import { isSwarmImage, parseImageReference, SWARM_IMAGE_DOMAIN } from '../../../api/index.js';
import { isJob, membersOf, type Member, type Project } from './project.js';

/** An image that comes from this machine. */
export interface LocalImage {
  /** Its name on this machine's engine. */
  readonly name: string;
  /** The service for which Compose builds it. Undefined if it is there already. */
  readonly builder: string | undefined;
  /** Its name in the swarm, without the tag. */
  readonly repository: string;
  readonly users: readonly Member[];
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

/** Undefined if the image does not come from this machine. */
export function repositoryFor(member: Member): string | undefined {
  const source = sourceOf(member);
  return source && repositoryOf(source);
}

export function isBuiltForThisMachine(member: Member): boolean {
  const { build, platform } = sourceOf(member)?.service ?? {};
  return build !== undefined && platform === undefined && !('platforms' in build);
}

/**
 * The architectures of an image that is copied to the nodes, where `platform` and this machine do not tell them. Empty
 * if they are not known, and undefined for other images.
 * @param present those of the images on this machine, by name.
 */
export function copiedArchitecturesOf(
  member: Member,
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
 * an earlier deployment, so that a service which is added replaces no task of the others.
 * @param deployed the image that a service has in the swarm.
 */
export function withBuildersFirst(project: Project, deployed: (member: Member) => string): Project {
  const hasBuilt = (one: Member): boolean =>
    one.service.build !== undefined && deployed(one).startsWith(`${repositoryOf(one)}:`);
  const members = membersOf(project).toSorted((a, b) => Number(hasBuilt(b)) - Number(hasBuilt(a)));
  return { ...project, services: Object.fromEntries(members.map(({ name, service }) => [name, service])) };
}

/** Services with the same build share one image, so that a migration runs the very code that follows it. */
function sourceOf(member: Member): Member | undefined {
  const builders = membersOf(member.project).filter(({ service }) => service.build !== undefined);
  const builder =
    member.service.build === undefined ? builders.find((one) => localNameOf(one) === localNameOf(member)) : member;
  if (builder === undefined) return member.service.pull_policy === 'never' ? member : undefined;
  const recipe = ({ service }: Member): unknown => [service.build, service.platform, service.image];
  const alike = builders.filter((one) => isDeepStrictEqual(recipe(one), recipe(builder)));
  return alike.find((one) => !isJob(one)) ?? alike[0];
}

function localNameOf({ name, service, project }: Member): string {
  return (service.image ?? `${project.name}-${name}`.toLowerCase()).replace(/:latest$/, '');
}

/** A name such as shop/web is not taken as a wish to publish the image on Docker Hub. */
function repositoryOf(source: Member): string {
  const name = localNameOf(source);
  const { domain, path } = parseImageReference(name);
  const hasRegistry = source.service.build !== undefined && name.startsWith(`${domain}/`);
  return hasRegistry ? `${domain}/${path}` : `${SWARM_IMAGE_DOMAIN}/${path.replace(/^library\//, '')}`;
}
