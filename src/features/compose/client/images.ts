import {
  INPUT_PARTS_LABEL,
  isSwarmImage,
  noteNotice,
  PlannedStep_ImageCause,
  shownNodeName,
  type Notice,
  type StackPlan,
} from '../../../api/index.js';
import { errorText, isSwarmError, NEVER, newId, oneLine, within } from '../../../base/index.js';
import { findImage, localImage, pushImage, type PushEvent } from '../../images/client/push.js';
import { imageArchitectures, platformInspections, type ImageInspect } from '../../images/model/image-fingerprint.js';
import { inStack, stackOfImage } from '../../images/model/stack-image.js';
import { swarmctlFor } from '../../manager-address.js';
import {
  localImagesOf,
  runImagesOf,
  type BuiltImage,
  type BuiltImages,
  type Images,
  type LocalImage,
  type RunImage,
} from '../model/builds.js';
import { managersRunSwarmd } from '../model/defaults.js';
import { imageCausesOf, type InputParts } from '../model/input-parts.js';
import { deployedAs, deployedImage, type DeployTarget } from '../model/placement.js';
import type { NamedService } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { BuildInputs, combinedDigest, readBuildFile, usesLegacyBuilder, type PendingInputs } from './build-inputs.js';
import type { BuildFlags, ProjectDeps } from './compose-cli.js';
import { contentTag, settingsDigest, type WholeImage } from './content-name.js';
import { dockerCommandError } from './environment-checks.js';
import type { ImageFinder } from './image-finder.js';
import { keepTags } from './kept-tags.js';
import { checkKeysInBuilds } from './keys-in-builds.js';
import { refuseObstacles, type Prepared } from './prepare.js';
import { isBuiltFrom, unchangedImage } from './unchanged-image.js';

/** Timeout for removing the temporary tags of a build, which also happens after Ctrl-C. */
const CLEAN_UP_MS = 20_000;

/**
 * Builds the project's images, and tags each with a hash of its content, so that an unchanged image replaces no task.
 * The build itself uses unique temporary tags, because other deployments may build the same names on this engine
 * meanwhile.
 * @param cleanUp the temporary tags are removed in the background, and disposing `cleanUp` waits until they are gone.
 */
export async function buildImages(
  deps: ProjectDeps,
  prepared: Prepared,
  cleanUp: AsyncDisposableStack,
  flags: BuildFlags = {},
): Promise<BuiltImages> {
  const { project, deployTarget } = prepared;
  const local = neededImages(prepared);
  const builders = local.flatMap(({ builder }) => builder ?? []);
  const runId = newId(deps.machine.files.random);
  const own = runImagesOf(project, runId);
  const inputs = new BuildInputs(deps, project, runId, flags);
  try {
    await refuseKeysInBuilds(deps, prepared, inputs);
    const isTakeover = deployTarget.takeoverContainers !== undefined;
    await using _ = isTakeover ? await keepTags(deps, project, runId) : undefined;
    const digests = new Map<string | undefined, PendingInputs>();
    if (builders.length > 0) {
      await deps.report({
        kind: 'building',
        manager: buildingManager(deps, deployTarget),
        context: deps.manager.context,
      });
      await Promise.all(builders.map(async (name) => digests.set(name, await inputs.begin(name))));
      await build(deps, deployTarget, builders, own, flags);
      if (inputs.haveFilesChanged()) digests.clear();
    }
    const images = new Map<string, BuiltImage>();
    for (const one of local) {
      const source = own.get(one.builder ?? '')?.image ?? one.name;
      const whole = await wholeImage(deps, await localImage(deps.engine, source, deps.connection.signal));
      const parts = await digests.get(one.builder)?.(whole.image);
      const hash = combinedDigest([parts?.all, settingsDigest(whole.image)]);
      const result = { whole, inputs: hash, parts, isForced: flags.cache === false };
      for (const [name, image] of await nameImages(deps, one, deployTarget, result)) images.set(name, image);
      const reason = inputs.whyUnknown(one.builder ?? '');
      const isNew = one.users.some(
        (user) => images.get(user.name)?.name !== deployedImage(user, deployTarget).split('@')[0],
      );
      if (reason !== undefined && isNew)
        await deps.report({ kind: 'build-unknown', service: one.builder ?? '', reason });
    }
    return images;
  } finally {
    const runImages = [...own.values()].map(({ image }) => image);
    const removal = inputs.temporaryImages().then((bases) => removeNames(deps, [...runImages, ...bases]));
    cleanUp.defer(() => removal);
  }
}

/** The images of this machine that the deployment needs, each with those of its users that it changes. */
function neededImages({ project, file }: Prepared): readonly LocalImage[] {
  return localImagesOf(project)
    .map((one) => ({ ...one, users: one.users.filter(({ name }) => name in file.services) }))
    .filter(({ users }) => users.length > 0);
}

/**
 * Refuses the deployment if one of its builds may get the keys of the backups.
 * @param inputs identifies base images. A plan has none, because it builds nothing.
 */
export async function refuseKeysInBuilds(deps: ProjectDeps, prepared: Prepared, inputs?: BuildInputs): Promise<void> {
  const { project } = prepared;
  const remarks = new Remarks();
  const services = neededImages(prepared).flatMap(({ builder }) => builder ?? []);
  const builder = {
    disk: deps.docker,
    directory: deps.compose.invocation.directory,
    read: (path: string) => readBuildFile(deps, path),
    withheldFiles: prepared.opened.withheldFiles,
    isLegacy: usesLegacyBuilder(deps),
    mayReadMore: async (name: string) => (await inputs?.areKnown(name)) === false,
  };
  await checkKeysInBuilds(project, services, builder, remarks);
  await refuseObstacles(deps, project.name, remarks);
}

interface BuildResult {
  readonly whole: WholeImage;
  /** The hash of the inputs. Undefined if they are unknown. */
  readonly inputs: string | undefined;
  readonly parts: InputParts | undefined;
  /** Set by `--no-cache`: the new image is deployed even if the build's inputs are unchanged. */
  readonly isForced: boolean;
}

/**
 * The image of each service that shares a build. After `--no-cache` for only some of them, they run different images of
 * the same inputs, and each keeps its own.
 */
async function nameImages(
  deps: ProjectDeps,
  local: LocalImage,
  deployTarget: DeployTarget,
  result: BuildResult,
): Promise<BuiltImages> {
  const unchanged = result.isForced ? [] : local.users.filter((user) => isBuiltFrom(user, deployTarget, result.inputs));
  const [, ...others] = Map.groupBy(unchanged, (user) => deployedImage(user, deployTarget)).values();
  const rest = local.users.filter((user) => !others.flat().includes(user));
  const images = new Map<string, BuiltImage>();
  for (const users of [rest, ...others]) {
    const image = await nameImage(deps, { ...local, users }, deployTarget, result);
    for (const user of users) {
      const deployed = deployedImage(user, deployTarget).split('@')[0] ?? '';
      const isRebuilt =
        local.builder !== undefined && deployed.startsWith(`${local.repository}:`) && deployed !== image.name;
      images.set(user.name, { ...image, causes: isRebuilt ? whyRebuilt(user, deployTarget, result) : [] });
    }
  }
  return images;
}

function whyRebuilt(
  user: NamedService,
  deployTarget: DeployTarget,
  { inputs, parts, isForced }: BuildResult,
): readonly PlannedStep_ImageCause[] {
  if (isForced) return [PlannedStep_ImageCause.NO_CACHE];
  if (parts === undefined) return [PlannedStep_ImageCause.UNKNOWN_INPUTS];
  const label = deployedAs(user, deployTarget)?.spec?.annotations?.labels[INPUT_PARTS_LABEL];
  return imageCausesOf(label, parts, isBuiltFrom(user, deployTarget, inputs));
}

/**
 * Chooses the name under which a built image is deployed. If the deployed image was built from the same inputs, it
 * keeps that image's name. Comparing the images would not do, because a build without a cache never yields the same
 * image twice.
 */
async function nameImage(
  deps: ProjectDeps,
  local: LocalImage,
  deployTarget: DeployTarget,
  { whole, inputs, parts, isForced }: BuildResult,
): Promise<BuiltImage> {
  const facts = { architectures: imageArchitectures(whole.image), inputs, inputParts: parts };
  const deployed = isForced ? undefined : await unchangedImage(deps, local, deployTarget, inputs);
  const isSameContent = deployed?.name.startsWith(`${local.repository}:${contentTag(whole)}`) === true;
  if (deployed === undefined || isSameContent)
    return { ...facts, name: await tagByContent(deps, local, deployTarget, whole) };
  await deps.report({ kind: 'build-unchanged', services: local.users.map(({ name }) => name) });
  return { ...facts, name: deployed.name, equivalentId: deployed.isHere ? undefined : whole.image.Id };
}

/** The image name of each service that has a built image. */
export function namesOf(built: BuiltImages): Images {
  return new Map([...built].map(([service, { name }]) => [service, name]));
}

/**
 * The names of the built images that this machine has, and can therefore copy or push, by service. It leaves out the
 * services that keep a deployed image which this machine lacks.
 */
export function deliverableOf(built: BuiltImages): Images {
  return namesOf(new Map([...built].filter(([, { equivalentId }]) => equivalentId === undefined)));
}

/**
 * The hostname of the manager, if the images are built there and not on this machine. That is so for an admin who
 * deploys through a docker context. Otherwise undefined.
 */
function buildingManager(
  { manager, isAdmin }: Pick<ProjectDeps, 'manager' | 'isAdmin'>,
  deployTarget: DeployTarget,
): string | undefined {
  return manager.context !== undefined && isAdmin
    ? oneLine(deployTarget.hostnames.get(deployTarget.nodeId) ?? '')
    : undefined;
}

async function build(
  deps: ProjectDeps,
  deployTarget: DeployTarget,
  services: readonly string[],
  own: ReadonlyMap<string, RunImage>,
  flags: BuildFlags,
): Promise<void> {
  const { connection, manager: address, machine, compose } = deps;
  const manager = buildingManager(deps, deployTarget);
  if (await compose.build(services, { services: Object.fromEntries(own) }, flags)) return;
  // The build may have failed because the connection to the manager broke. This health check then throws a clearer
  // error.
  if (manager !== undefined) await connection.health.check({}, connection.call);
  const remedy =
    manager === undefined
      ? ''
      : `. Base images must be on ${manager} or in a registry: to send one from this machine, run ${swarmctlFor(address)} image push IMAGE`;
  throw dockerCommandError(
    machine,
    `docker compose build failed on ${manager ?? 'this machine'}, and no service was changed${remedy}`,
  );
}

/** Removes temporary tags. Errors are ignored, because some tags do not exist after a failed build. */
async function removeNames(
  { connection, docker }: Pick<ProjectDeps, 'connection' | 'docker'>,
  names: readonly string[],
): Promise<void> {
  if (names.length === 0) return;
  const remove = (signal: AbortSignal) => docker.run(['rmi', '--no-prune', ...names], {}, signal);
  await within(connection.clock, CLEAN_UP_MS, NEVER, remove).catch(() => undefined);
}

/**
 * Tags an image with a hash of its content, and returns the full name. If the deployed image has the same content, its
 * name is kept. If the engine already has the same content
 * under that name, the tag stays on the existing image, because the nodes have that very image.
 */
async function tagByContent(
  deps: ProjectDeps,
  local: LocalImage,
  deployTarget: DeployTarget,
  built: WholeImage,
): Promise<string> {
  const { connection, machine, docker, engine, compose, isAdmin } = deps;
  const { repository, users } = local;
  const tag = contentTag(built);
  const plain = `${repository}:${tag}`;
  const ofStack = inStack(`${repository}:${tag}`, compose.invocation.stack);
  const fresh = (isAdmin && deployTarget.isPreview !== true) || !isSwarmImage(plain) ? plain : ofStack;
  const sameContent = [plain, ofStack];
  const tagAs = async (name: string, { Id }: ImageInspect): Promise<string> => {
    const { code, err } = await docker.run(['tag', Id, name], {}, connection.signal);
    if (code !== 0) throw dockerCommandError(machine, `docker tag ${local.name}: ${err}`);
    return name;
  };
  const deployed = users
    .map((user) => deployedImage(user, deployTarget))
    .filter((name) => name.startsWith(`${repository}:`));
  for (const name of new Set([...deployed, fresh])) {
    const known = await findImage(engine, name, connection.signal);
    if (known !== undefined && contentTag(await wholeImage(deps, known)) === tag) return tagAs(name, known);
    if (known === undefined && sameContent.includes(name)) return tagAs(name, built.image);
  }
  return tagAs(fresh, built.image);
}

/** Inspects each platform of an image, if it has several. */
async function wholeImage(
  { connection, engine }: Pick<ProjectDeps, 'connection' | 'engine'>,
  image: ImageInspect,
): Promise<WholeImage> {
  const inspected = platformInspections(image).map((call) => engine.json<ImageInspect>(call, connection.signal));
  // Engines before 28.1 cannot inspect a single platform. The image then has no `parts`.
  return { image, parts: await Promise.all(inspected).catch(() => []) };
}

/**
 * The image names for `--plan` and `--print`, which build nothing. A service keeps the name of its deployed image, or
 * else gets the tag `unbuilt`.
 */
export function unbuiltImages(prepared: Prepared): Images {
  return new Map(
    neededImages(prepared).flatMap(({ repository, users }) =>
      users.map((user) => {
        const deployed = deployedImage(user, prepared.deployTarget);
        return [user.name, deployed.startsWith(`${repository}:`) ? deployed : `${repository}:unbuilt`] as const;
      }),
    ),
  );
}

/** Returns the note that lists the images which the deployment will push, or no note if it pushes none. */
export async function pushNotes(images: Images, finder: ImageFinder): Promise<readonly Notice[]> {
  const pushed = new Set<string>();
  for (const image of images.values()) {
    if (!isSwarmImage(image) && !(await finder.isPublished(image))) pushed.add(image.replace(/:unbuilt$/, ''));
  }
  return pushed.size === 0 ? [] : [noteNotice(`the deployment pushes ${[...pushed].sort().join(', ')}`)];
}

interface Delivery {
  readonly stack: string;
  readonly images: Images;
  readonly steps: StackPlan['steps'];
  readonly deployTarget: DeployTarget;
}

/** Brings the built images to their registry, or to the nodes. */
export async function deliverImages(
  deps: ProjectDeps,
  { stack, images, steps, deployTarget }: Delivery,
  finder: ImageFinder,
): Promise<void> {
  const { connection, machine, report, docker } = deps;
  for (const [image, users] of Map.groupBy(images.keys(), (service) => images.get(service) ?? '')) {
    // A user who is not an admin may copy only images that are named after the stack. An image with another name was
    // deployed by an admin, who has copied it already.
    const wasSentByAdmin = !deps.isAdmin && isSwarmImage(image) && stackOfImage(image) !== stack;
    if (wasSentByAdmin || (await finder.isPublished(image))) continue;
    await report({ kind: 'sending', image });
    if (isSwarmImage(image)) {
      const services = users.map((name) => `${stack}_${name}`);
      await sendToNodes(deps, image, deployTarget, startingNodes(steps, services));
      continue;
    }
    const { code } = await docker.run(['push', image], { isShown: true }, connection.signal);
    if (code !== 0) {
      const remedy = 'see docker login, or leave out --push to copy the image to the nodes';
      throw dockerCommandError(machine, `docker push ${image} failed, and no service was changed: ${remedy}`);
    }
    finder.notePush(image);
  }
}

/**
 * Copies an image to the nodes. It throws only if a node that the plan needs refuses the image. A leader election or an
 * unreachable node is only reported, because the manager has the image, and a node fetches it from there when it gets a
 * task.
 * @param needing the ids of the nodes on which the plan starts tasks with this image.
 */
async function sendToNodes(
  { connection, manager, machine, report, engine, isAdmin }: ProjectDeps,
  name: string,
  deployTarget: DeployTarget,
  needing: ReadonlySet<string>,
): Promise<void> {
  const onProgress = (progress: PushEvent) => report({ kind: 'send-progress', progress });
  const isBuiltOnManager = isAdmin && deployTarget.isRemote === true && managersRunSwarmd(deployTarget);
  const push = { name, nodes: [], sourceNodeId: isBuiltOnManager ? deployTarget.nodeId : undefined };
  const sent = await pushImage(connection, push, engine, onProgress).catch(async (error: unknown) => {
    if (!isSwarmError(error) || connection.signal.aborted) throw error;
    await report({ kind: 'send-failed', reason: errorText(error) });
  });
  const failed = sent?.refusers.filter((id) => needing.has(id)) ?? [];
  if (failed.length > 0) {
    const names = new Map(deployTarget.nodes.map((node) => [node.id, shownNodeName(node)]));
    const remedy = `fix the errors above, or run ${swarmctlFor(manager)} node drain NODE, and deploy again`;
    throw dockerCommandError(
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
