import { isSwarmImage, shownNodeName, type StackPlan } from '../../../api/index.js';
import { Code, errorText, isSwarmError, NEVER, newId, oneLine, SwarmError, within } from '../../../base/index.js';
import { SINCE_0_11 } from '../../../specs/abilities.js';
import { findImage, localImage, pushImage, type PushEvent } from '../../images/client/push.js';
import { imageArchitectures, platformInspections, type ImageInspect } from '../../images/model/image-fingerprint.js';
import { inStack, stackOfImage } from '../../images/model/stack-image.js';
import { swarmctlFor } from '../../manager-address.js';
import {
  localImagesOf,
  runImagesOf,
  withCopied,
  type BuiltImage,
  type BuiltImages,
  type Images,
  type LocalImage,
  type RunImage,
} from '../model/builds.js';
import { managersHave } from '../model/defaults.js';
import { deployedImage, type DeployTarget } from '../model/placement.js';
import { BuildInputs, joined } from './build-inputs.js';
import type { BuildFlags, ProjectDeps } from './compose-cli.js';
import { contentTag, earlierTags, settingsDigest, type WholeImage } from './content-name.js';
import type { ImageFinder } from './image-finder.js';
import { canCopy } from './image-sources.js';
import type { Prepared } from './prepare.js';
import { refusal } from './surroundings.js';
import { unchangedImage } from './unchanged-image.js';

/** Time to remove the names of a run, also after Ctrl-C. */
const CLEAN_UP_MS = 20_000;

/**
 * Builds, and names each image so that an unchanged one replaces no task. Other deployments may build the same names on
 * this engine meanwhile, so the results are found by names that only this run has.
 */
export async function buildImages(
  tools: ProjectDeps,
  { project, site, file }: Prepared,
  flags: BuildFlags = {},
): Promise<BuiltImages> {
  const local = localImagesOf(project)
    .map((one) => ({ ...one, users: one.users.filter(({ name }) => name in file.services) }))
    .filter(({ users }) => users.length > 0);
  const builders = local.flatMap(({ builder }) => builder ?? []);
  const runId = newId(tools.machine.files.random);
  const own = runImagesOf(project, runId);
  const inputs = new BuildInputs(tools, project, runId, flags);
  try {
    const digests = new Map<string | undefined, string | undefined>();
    if (builders.length > 0) {
      await tools.report({ kind: 'building', manager: buildingManager(tools, site), context: tools.manager.context });
      await Promise.all(builders.map(async (name) => digests.set(name, await inputs.digestOf(name))));
      await build(tools, site, builders, own, flags);
      if (inputs.haveFilesChanged()) digests.clear();
    }
    const images = new Map<string, BuiltImage>();
    for (const one of local) {
      const source = own.get(one.builder ?? '')?.image ?? one.name;
      const whole = await wholeImage(tools, await localImage(tools.engine, source, tools.connection.signal));
      const digest = joined([digests.get(one.builder), settingsDigest(whole.image)]);
      const image = await nameImage(tools, one, site, { whole, inputs: digest, isForced: flags.cache === false });
      for (const user of one.users) images.set(user.name, image);
    }
    return images;
  } finally {
    await removeNames(tools, [...[...own.values()].map(({ image }) => image), ...inputs.temporaryImages]);
  }
}

interface BuildResult {
  readonly whole: WholeImage;
  readonly inputs: string | undefined;
  /** Whether the user wants this very build, even if its inputs are unchanged. */
  readonly isForced: boolean;
}

/** A build without a cache never yields the same image twice. So the deployed one stays if it had the same inputs. */
async function nameImage(
  tools: ProjectDeps,
  local: LocalImage,
  site: DeployTarget,
  { whole, inputs, isForced }: BuildResult,
): Promise<BuiltImage> {
  const facts = { architectures: imageArchitectures(whole.image), inputs };
  const deployed = inputs === undefined || isForced ? undefined : await unchangedImage(tools, local, site, inputs);
  const isSameContent = deployed?.name.startsWith(`${local.repository}:${contentTag(whole)}`) === true;
  if (deployed === undefined || isSameContent) return { ...facts, name: await tagByContent(tools, local, site, whole) };
  await tools.report({ kind: 'build-unchanged', services: local.users.map(({ name }) => name) });
  return { ...facts, name: deployed.name, equivalentId: deployed.isHere ? undefined : whole.image.Id };
}

export function namesOf(built: BuiltImages): Images {
  return new Map([...built].map(([service, { name }]) => [service, name]));
}

/** The images that this machine has, and can therefore send or push. */
export function deliverableOf(built: BuiltImages): Images {
  return namesOf(new Map([...built].filter(([, { equivalentId }]) => equivalentId === undefined)));
}

/** Through a context, an admin builds on the manager. Undefined if this machine builds. */
function buildingManager({ manager, isAdmin }: ProjectDeps, site: DeployTarget): string | undefined {
  return manager.context !== undefined && isAdmin ? oneLine(site.hostnames.get(site.nodeId) ?? '') : undefined;
}

async function build(
  tools: ProjectDeps,
  site: DeployTarget,
  services: readonly string[],
  own: ReadonlyMap<string, RunImage>,
  flags: BuildFlags,
): Promise<void> {
  const { connection, manager: address, machine, compose } = tools;
  const manager = buildingManager(tools, site);
  if (await compose.build(services, { services: Object.fromEntries(own) }, flags)) return;
  // If the link has broken, this says so.
  if (manager !== undefined) await connection.health.check({}, connection.call);
  const remedy =
    manager === undefined
      ? ''
      : `. Base images must be on ${manager} or in a registry: to send one from this machine, run ${swarmctlFor(address)} image push IMAGE`;
  throw refusal(
    machine,
    `docker compose build failed on ${manager ?? 'this machine'}, and no service was changed${remedy}`,
  );
}

/** After a failed build some names are missing, so the result does not count. */
async function removeNames({ connection, docker }: ProjectDeps, names: readonly string[]): Promise<void> {
  if (names.length === 0) return;
  const remove = (signal: AbortSignal) => docker.run(['rmi', '--no-prune', ...names], {}, signal);
  await within(connection.clock, CLEAN_UP_MS, NEVER, remove).catch(() => undefined);
}

/**
 * A name that a service has stays if it stands for the same content, whichever release gave it. An image that has the
 * name already keeps it, because the nodes have that one.
 */
async function tagByContent(
  tools: ProjectDeps,
  local: LocalImage,
  site: DeployTarget,
  built: WholeImage,
): Promise<string> {
  const { connection, machine, docker, engine, compose, isAdmin } = tools;
  const { repository, users } = local;
  const tag = contentTag(built);
  const [plain, ofStack] = [`${repository}:${tag}`, inStack(`${repository}:${tag}`, compose.invocation.stack)];
  const fresh = (isAdmin && site.isPreview !== true) || !isSwarmImage(plain) ? plain : ofStack;
  const sameContent = [plain, ofStack, ...earlierTags(built).map((one) => `${repository}:${one}`)];
  const give = async (name: string, { Id }: ImageInspect): Promise<string> => {
    const { code, err } = await docker.run(['tag', Id, name], {}, connection.signal);
    if (code !== 0) throw refusal(machine, `docker tag ${local.name}: ${err}`);
    return name;
  };
  const deployed = users.map((user) => deployedImage(user, site)).filter((name) => name.startsWith(`${repository}:`));
  for (const name of new Set([...deployed, fresh])) {
    const known = await findImage(engine, name, connection.signal);
    if (known !== undefined && contentTag(await wholeImage(tools, known)) === tag) return give(name, known);
    if (known === undefined && sameContent.includes(name)) return give(name, built.image);
  }
  return give(fresh, built.image);
}

async function wholeImage({ connection, engine }: ProjectDeps, image: ImageInspect): Promise<WholeImage> {
  const inspected = platformInspections(image).map((call) => engine.json<ImageInspect>(call, connection.signal));
  // Engines before 28.1 refuse the call.
  return { image, parts: await Promise.all(inspected).catch(() => []) };
}

/** In place of a build: the images that the services have now. */
export function unbuiltImages({ project, site, file }: Prepared): Images {
  return new Map(
    localImagesOf(project).flatMap(({ repository, users }) =>
      users
        .filter(({ name }) => name in file.services)
        .map((user) => {
          const present = deployedImage(user, site);
          return [user.name, present.startsWith(`${repository}:`) ? present : `${repository}:unbuilt`] as const;
        }),
    ),
  );
}

/** What the plan says of the images that are pushed. */
export async function pushNotes(images: Images, finder: ImageFinder): Promise<readonly string[]> {
  const pushed = new Set<string>();
  for (const image of images.values()) {
    if (!isSwarmImage(image) && !(await finder.isPublished(image))) pushed.add(image.replace(/:unbuilt$/, ''));
  }
  return pushed.size === 0 ? [] : [`note: the deployment pushes ${[...pushed].sort().join(', ')}`];
}

/** Registries have not taken these images, and copies would serve as well. */
export class PushFailed extends SwarmError {
  constructor(readonly images: readonly string[]) {
    super(Code.FAILED_PRECONDITION, `docker push ${images.join(', ')} failed: see docker login`);
  }
}

interface Delivery {
  readonly stack: string;
  readonly images: Images;
  readonly steps: StackPlan['steps'];
  readonly site: DeployTarget;
}

/** Brings the built images to their registry, or to the nodes. */
export async function deliverImages(
  tools: ProjectDeps,
  { stack, images, steps, site }: Delivery,
  finder: ImageFinder,
): Promise<void> {
  const { connection, machine, report, docker } = tools;
  const failed: string[] = [];
  for (const [image, users] of Map.groupBy(images.keys(), (service) => images.get(service) ?? '')) {
    // An admin has deployed this very content, and has sent it then.
    const isAdmins = !tools.isAdmin && isSwarmImage(image) && stackOfImage(image) !== stack;
    if (isAdmins || (await finder.isPublished(image))) continue;
    await report({ kind: 'sending', image });
    if (isSwarmImage(image)) {
      const services = users.map((name) => `${stack}_${name}`);
      await sendToNodes(tools, image, site, startingNodes(steps, services));
      continue;
    }
    const { code } = await docker.run(['push', image], { isShown: true }, connection.signal);
    if (code === 0) finder.notePush(image);
    else if (canCopy(tools, site)) failed.push(image);
    else throw refusal(machine, `docker push ${image} failed, and no service was changed`);
  }
  if (failed.length > 0) throw new PushFailed(failed);
}

/** After a failed push: the project, to be prepared again, and its images under the names of copies. Throws other errors. */
export async function copiedInstead(
  tools: ProjectDeps,
  prepared: Prepared,
  built: BuiltImages,
  error: unknown,
): Promise<readonly [Prepared, BuiltImages]> {
  if (!(error instanceof PushFailed)) throw error;
  const { connection, engine } = tools;
  await tools.report({ kind: 'push-failed', images: error.images });
  const services = [...built].flatMap(([service, { name }]) => (error.images.includes(name) ? service : []));
  const renamed = new Map(built);
  for (const one of localImagesOf(withCopied(prepared.project, services))) {
    const image = one.users.map(({ name }) => built.get(name)).find(Boolean);
    if (image === undefined || !error.images.includes(image.name)) continue;
    const whole = await wholeImage(tools, await localImage(engine, image.name, connection.signal));
    const name = await tagByContent(tools, one, prepared.site, whole);
    for (const user of one.users) renamed.set(user.name, { ...image, name });
  }
  return [{ ...prepared, written: withCopied(prepared.written, services) }, renamed];
}

/**
 * An election, a silent node or a broken one that gets no task must not prevent the deployment: the manager has the
 * image, and a node asks for it when it gets a task.
 */
async function sendToNodes(
  { connection, manager, machine, report, engine, isAdmin }: ProjectDeps,
  name: string,
  site: DeployTarget,
  needing: ReadonlySet<string>,
): Promise<void> {
  const onProgress = (progress: PushEvent) => report({ kind: 'send-progress', progress });
  const isBuiltAfar = isAdmin && site.isRemote === true && managersHave(SINCE_0_11, site);
  const push = { name, nodes: [], sourceNodeId: isBuiltAfar ? site.nodeId : undefined };
  const sent = await pushImage(connection, push, engine, onProgress).catch(async (error: unknown) => {
    if (!isSwarmError(error) || connection.signal.aborted) throw error;
    await report({ kind: 'send-failed', reason: errorText(error) });
  });
  const failed = sent?.refusers.filter((id) => needing.has(id)) ?? [];
  if (failed.length > 0) {
    const names = new Map(site.nodes.map((node) => [node.id, shownNodeName(node)]));
    const remedy = `fix the errors above, or run ${swarmctlFor(manager)} node drain NODE, and deploy again`;
    throw refusal(
      machine,
      `${failed.map((id) => oneLine(names.get(id) || id)).join(', ')} would run ${name} but cannot receive it, and no service was changed: ${remedy}`,
    );
  }
  if (sent === undefined || sent.hasFailed) await report({ kind: 'partly-sent', image: name });
}

/** The ids of the nodes on which the plan starts tasks of these services. */
function startingNodes(steps: StackPlan['steps'], services: readonly string[]): ReadonlySet<string> {
  const slots = steps.flatMap(({ name, plan }) => (services.includes(name) ? (plan?.slots ?? []) : []));
  return new Set(slots.flatMap(({ start }) => start?.nodeId ?? []));
}
