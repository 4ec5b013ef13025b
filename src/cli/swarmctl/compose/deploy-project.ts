import { type StackPlan, isSwarmImage, nameOf, stackOf, type Service } from '../../../api/index.js';
import { oneLine, refusal } from '../../../base/index.js';
import {
  emptyStack,
  planDeployment,
  PlanOutdated,
  type Agreed,
  type PlannedDeployment,
  type Submission,
} from '../../../features/deployments/client/index.js';
import type { World } from '../program.js';
import type { PlanView } from '../stack/show-plan.js';
import { newOrder, type SubmitFlags } from '../stack/submit.js';
import type { Images } from '../../../features/compose/model/builds.js';
import { ComposeCli, type BuildFlags, type ProjectFlags } from './compose-cli.js';
import { declare, printNotes, sparedServices } from '../../../features/compose/model/declare.js';
import { ImageFinder } from './image-finder.js';
import { pullNewImages } from './image-volumes.js';
import { buildImages, copiedInstead, deliverImages, namesOf, pushNotes, unbuiltImages } from './images.js';
import { prepare, type Prepared, type PreparationDeps } from './prepare.js';
import { machineLogins } from './machine-logins.js';
import { projectItems } from './project-items.js';
import { bindFolders } from './project-folders.js';
import { projectSteps } from './project-plan.js';
import { stackText, withImages } from '../../../features/compose/model/stack-file.js';

export interface DeployFlags extends ProjectFlags, BuildFlags, SubmitFlags {
  readonly plan?: boolean;
  readonly print?: boolean;
  readonly showValues?: boolean;
  readonly prune?: boolean;
  readonly newDefaults?: boolean;
  readonly withRegistryAuth?: boolean;
}

export type DeployWorld = Pick<
  World,
  'docker' | 'credentialHelpers' | 'openDocker' | 'openEngine' | 'describeClient' | 'files' | 'version'
>;

interface TranslatedProject extends Prepared {
  readonly flags: DeployFlags;
  /** The services that stay even with `--prune`, because their profile is not selected. */
  readonly spared: readonly string[];
}

interface ProjectPlan {
  readonly planned: PlannedDeployment;
  /** Warnings and notes that the plan lacks. */
  readonly messages: readonly string[];
}

/**
 * Presents a plan, and throws unless it may be carried out.
 * @param messages warnings and notes that the plan lacks.
 */
export type Review = (plan: StackPlan, messages: readonly string[], view: PlanView, isFirst: boolean) => Promise<void>;

/** The project that a command is about, and who sees its plans. */
export interface ProjectRequest {
  readonly stack: string;
  readonly flags: DeployFlags;
  readonly review: Review;
}

/** Reads and builds a Compose project, so that it can be submitted. Undefined after a preview. */
export async function readyProject(
  toolchain: Omit<PreparationDeps, 'compose'>,
  { stack, flags, review }: ProjectRequest,
  world: DeployWorld,
): Promise<Pick<Submission, 'order' | 'agree'> | undefined> {
  const { session, docker, isAdmin } = toolchain;
  // An empty plan is refused for a stack that is not the user's, and so before the build.
  if (!isAdmin && flags.print !== true) await planDeployment(session, emptyStack(stack), world.files.random);
  const absolute = (path: string): string => world.files.absolute(path);
  const compose = await ComposeCli.open(session, { ...flags, stack }, { docker, absolute });
  const tools = {
    ...toolchain,
    compose,
    wantsNewDefaults: flags.newDefaults === true,
    mayBindFolders: flags.print !== true,
  };
  const first = await prepare(tools);
  const spared = await sparedBy(compose, first, flags);
  if (isOnlyShown(flags)) {
    await preview(tools, { ...first, flags, spared }, review, world);
    return undefined;
  }
  if (first.conflict !== undefined) throw refusal(first.conflict);
  let built = await buildImages(tools, first, world.files.random, flags);
  const learnsVolumes = await pullNewImages({ ...tools, built }, first.project, first.site);
  let prepared = learnsVolumes || built.size > 0 ? await prepare(tools, first, built) : first;
  const order = await newOrder(session, world, compose.invocation.directory);
  const agree = async (isFirst: boolean): Promise<Agreed> => {
    // What the project becomes depends on what runs.
    const now = isFirst ? prepared : await prepare(tools, prepared, built);
    const left = isFirst ? spared : await sparedBy(compose, now, flags);
    const images = namesOf(built);
    return agreeOn(
      tools,
      { ...now, flags, spared: left, file: withImages(now.file, images) },
      { images, isFirst, review },
      world,
    ).catch(async (error: unknown) => {
      [prepared, built] = await copiedInstead(tools, prepared, built, error);
      return agree(false);
    });
  };
  return { order, agree };
}

/** Has the plan reviewed, and then delivers the images. */
async function agreeOn(
  tools: PreparationDeps,
  translated: TranslatedProject,
  { images, isFirst, review }: { readonly images: Images; readonly isFirst: boolean; readonly review: Review },
  world: DeployWorld,
): Promise<Agreed> {
  const { session, docker } = tools;
  const { project, flags, site, claims, directories } = translated;
  const finder = new ImageFinder(tools, translated, { ...flags, built: images, isPreview: false });
  // A registry knows the digest of a built image only after the push, so such a project is planned again then.
  const isPushed = [...images.values()].some((image) => !isSwarmImage(image));
  const shown = await plan(tools, translated, finder, world);
  await review(
    shown.planned.plan,
    [...shown.messages, ...(await pushNotes(images, finder))],
    viewOf(translated),
    isFirst,
  );
  await deliverImages(tools, { stack: project.name, images, steps: shown.planned.plan.steps, site }, finder);
  const { planned, messages } = isPushed ? await plan(tools, translated, finder, world) : shown;
  if (isPushed && (await shown.planned.isOutdated())) throw new PlanOutdated(project.name);
  for (const line of messages) if (!shown.messages.includes(line)) await session.note(line);
  // Compose creates the sources of bind mounts too.
  for (const path of directories) docker.makeDirectory(path);
  await bindFolders(tools, translated.folders.bound);
  return { planned, claim: { volumes: claims, nodeId: site.nodeId, node: site.hostnames.get(site.nodeId) ?? '' } };
}

/** Without `--prune` these only word the plan, so a profile that Compose cannot read is then no obstacle. */
async function sparedBy(
  compose: ComposeCli,
  { project, site }: Prepared,
  { prune }: DeployFlags,
): Promise<readonly string[]> {
  const isLeftOut = (service: Service): boolean =>
    stackOf(service.spec) === project.name && !(nameOf(service).slice(project.name.length + 1) in project.services);
  if (prune !== true && !site.services.some(isLeftOut)) return [];
  const all = await (prune === true ? compose.allServices() : compose.allServices().catch(() => []));
  return sparedServices(project, all, site);
}

export function isOnlyShown({ plan: isPlan, print }: DeployFlags): boolean {
  return isPlan === true || print === true;
}

async function preview(
  tools: PreparationDeps,
  prepared: TranslatedProject,
  review: Review,
  world: DeployWorld,
): Promise<void> {
  const { session } = tools;
  const images = unbuiltImages(prepared);
  if (images.size > 0) {
    await session.note(`note: not built, so source changes are not included: ${[...images.keys()].join(', ')}`);
  }
  if (prepared.conflict !== undefined) await session.note(`note: ${oneLine(prepared.conflict)}`);
  if (prepared.flags.print === true) {
    for (const note of printNotes(prepared.file)) await session.note(note);
    return session.print(stackText(prepared.file, images));
  }
  const finder = new ImageFinder(tools, prepared, { ...prepared.flags, built: images, isPreview: true });
  const { planned, messages } = await plan(
    tools,
    { ...prepared, file: withImages(prepared.file, images) },
    finder,
    world,
  );
  await review(planned.plan, [...messages, ...(await pushNotes(images, finder))], viewOf(prepared), true);
}

async function plan(
  { session, docker }: PreparationDeps,
  translated: TranslatedProject,
  { find }: ImageFinder,
  world: DeployWorld,
): Promise<ProjectPlan> {
  const { project, site, claims, flags, file } = translated;
  const stack = project.name;
  const { environment, clock, signal, terminal } = session;
  const read = (path: string, bytesMax: number) =>
    docker.exists(path) ? terminal.readFile(path, bytesMax) : undefined;
  const deps = { ...world, environment, clock, signal, read };
  const loginFor = flags.withRegistryAuth === true ? await machineLogins(deps) : undefined;
  const { items, messages } = await projectItems(session, { stack, file, site, find, loginFor });
  const claimed = Object.fromEntries(claims.map((volume) => [volume, site.nodeId]));
  const { declared, notes } = declare(items, translated, flags.prune === true ? translated.spared : undefined);
  const wanted = { stack, declared, claims: claimed };
  return { planned: await planDeployment(session, wanted, world.files.random), messages: [...messages, ...notes] };
}

function viewOf({ project, spared, flags, folders }: TranslatedProject): PlanView {
  return { showValues: flags.showValues, spared, adapt: projectSteps(project), files: folders.checkout.changes() };
}
