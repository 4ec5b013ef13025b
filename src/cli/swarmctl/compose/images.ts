import { isSwarmImage, parseImageReference } from '../../../api/index.js';
import { errorText, isSwarmError } from '../../../base/index.js';
import { imageFingerprint, type ImageInspect } from '../../../platform/docker-client/index.js';
import { findImage, localImage, sendImage } from '../image/push.js';
import { oneLine } from '../render/text.js';
import { localImagesOf } from './builds.js';
import { deployedImage, type Site } from './placement.js';
import type { Prepared, Tools } from './prepare.js';
import { membersOf, type Project } from './project.js';
import { refusal } from './surroundings.js';

/** As many as docker shows of an id. */
const TAG_DIGITS = 12;

/** The name of an image for each service. */
export type Images = ReadonlyMap<string, string>;

/** Builds, and tags each image by its content: an unchanged one replaces no task. */
export async function buildImages(tools: Tools, { project, site }: Prepared): Promise<Images> {
  const { session, docker, engine } = tools;
  const local = localImagesOf(project);
  const builders = local.flatMap(({ builder }) => builder ?? []);
  if (builders.length > 0) await build(tools, site, builders);
  const images = new Map<string, string>();
  for (const { name, repository, users } of local) {
    const image = await localImage(engine, name, session.signal);
    const tagged = await contentName(tools, repository, image);
    const { code, err } = await docker.run(['tag', image.Id, tagged], {}, session.signal);
    if (code !== 0) throw refusal(session, `docker tag ${name}: ${err}`);
    for (const user of users) images.set(user.name, tagged);
  }
  return images;
}

/** Through a context, an admin builds on the manager, which lacks the images of the user's own machine. */
async function build({ session, compose, isAdmin }: Tools, site: Site, services: readonly string[]): Promise<void> {
  const manager = site.isRemote === true && isAdmin ? oneLine(site.hostnames.get(site.nodeId) ?? '') : undefined;
  const machine =
    manager === undefined ? 'this machine' : `${manager}, the manager of context ${session.flags.context}`;
  await session.note(`building on ${machine}`);
  if (await compose.build(services)) return;
  const remedy =
    manager === undefined
      ? ''
      : `. Base images must be on ${manager} or in a registry: to send one from this machine, run ${session.command} image push IMAGE`;
  throw refusal(session, `docker compose build failed on ${manager ?? machine}, and no service was changed${remedy}`);
}

/** Up to release 0.9.0 the tag stood for one platform. An image that has such a tag already keeps it. */
async function contentName({ session, engine }: Tools, repository: string, image: ImageInspect): Promise<string> {
  const named = (one: ImageInspect): string => `${repository}:${imageFingerprint(one).slice(0, TAG_DIGITS)}`;
  const [name, earlier] = [named(image), named({ ...image, Manifests: [] })];
  const tagged = name === earlier ? undefined : await findImage(engine, earlier, session.signal);
  return tagged !== undefined && named(tagged) === name ? earlier : name;
}

/** In place of a build: the images that the services have now. */
export function unbuiltImages({ project, site }: Prepared): Images {
  return new Map(
    localImagesOf(project).flatMap(({ repository, users }) =>
      users.map((user) => {
        const present = deployedImage(user, site);
        return [user.name, present.startsWith(`${repository}:`) ? present : `${repository}:unbuilt`] as const;
      }),
    ),
  );
}

/** In place of {@link newestImages}: the digests that it found the last time. */
export function unpulledImages({ project, site }: Prepared): Images {
  const pinned = membersOf(project).filter((one) => deployedImage(one, site).startsWith(`${one.service.image}@`));
  return new Map(pinned.map((one) => [one.name, deployedImage(one, site)]));
}

/** The present digests for services whose `pull_policy` asks for new images. The others keep theirs. */
export async function newestImages(
  { session, docker, engine }: Tools,
  project: Project,
  built: Images,
): Promise<Images> {
  const images = new Map<string, string>();
  for (const { name, service } of membersOf(project)) {
    const { image = '', pull_policy = '' } = service;
    if (built.has(name) || image.includes('@') || !/^(always|daily|weekly|every_)/.test(pull_policy)) continue;
    // Only the docker command has the user's logins.
    const { code } = await docker.run(['pull', '--', image], { isShown: true }, session.signal);
    if (code !== 0) throw refusal(session, `services.${name}.pull_policy: cannot pull ${image}: see docker login`);
    const { RepoDigests } = await localImage(engine, image, session.signal);
    const digest = RepoDigests?.find((one) => repositoryOf(one) === repositoryOf(image))?.split('@')[1];
    if (digest !== undefined) images.set(name, `${image}@${digest}`);
  }
  return images;
}

/** Brings the built images to their registry, or to the nodes. */
export async function deliverImages({ session, docker, engine }: Tools, built: Images): Promise<void> {
  for (const image of new Set(built.values())) {
    await session.note(`sending ${image}`);
    if (!isSwarmImage(image)) {
      const { code } = await docker.run(['push', image], { isShown: true }, session.signal);
      if (code !== 0) throw refusal(session, `docker push ${image} failed, and no service was changed`);
      continue;
    }
    // A broken node or an election must not prevent the deployment: a node asks for the image when it gets a task.
    const say = (line: string): Promise<void> => session.note(`  ${oneLine(line)}`);
    await sendImage(session, { name: image, nodes: [], say }, engine).catch((error: unknown) => {
      if (!isSwarmError(error) || session.signal.aborted) throw error;
      return say(`${errorText(error)}; nodes get it when they need it`);
    });
  }
}

function repositoryOf(image: string): string {
  const { domain, path } = parseImageReference(image);
  return `${domain}/${path}`;
}
