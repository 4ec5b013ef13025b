import { isSwarmImage, nameOf, stackOf, type Service } from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import { confirm } from '../confirm.js';
import { tellLeftDatabases } from '../left-databases.js';
import type { World } from '../program.js';
import { oneLine } from '../render/text.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { emptyWish, planStack, type Deployer } from '../stack/deployer.js';
import { followStack } from '../stack/follow-stack.js';
import { newOrder } from '../stack/order.js';
import { readStackFile } from '../stack/read-stack-file.js';
import { showPlan } from '../stack/show-plan.js';
import { submitAgreed, type Agreed, type Agreement, type Sent } from '../stack/submit-agreed.js';
import { PlanOutdated } from '../stack/submit.js';
import { UsageError } from '../usage-error.js';
import type { Images } from './builds.js';
import { ComposeCli, type ProjectFlags } from './compose-cli.js';
import { declare, printNotes, sparedServices } from './declare.js';
import { ImageFinder } from './image-finder.js';
import { pullNewImages } from './image-volumes.js';
import { buildImages, deliverImages, namesOf, unbuiltImages } from './images.js';
import { prepare, type Prepared, type Tools } from './prepare.js';
import { projectSteps } from './project-plan.js';
import { stackText } from './stack-file.js';
import { openWorkplace } from './workplace.js';

export interface DeployFlags extends ProjectFlags, WaitFlags {
  readonly plan?: boolean;
  readonly print?: boolean;
  readonly showValues?: boolean;
  readonly yes?: boolean;
  readonly prune?: boolean;
  readonly takeOver?: boolean;
  readonly withRegistryAuth?: boolean;
}

export type DeployWorld = Pick<World, 'docker' | 'openDocker' | 'openEngine' | 'describeClient' | 'files' | 'version'>;

interface Deployment extends Prepared {
  readonly flags: DeployFlags;
  /** The stack file. It holds values from .env, so it travels only by standard input. */
  readonly text: string;
  /** The services that stay even with `--prune`, because their profile is not selected. */
  readonly spared: readonly string[];
}

interface Planned {
  readonly deployer: Deployer;
  /** What the docker command has warned of. */
  readonly messages: readonly string[];
}

/** Builds a Compose project, shows the plan, asks, deploys and waits. */
export async function deployProject(
  session: Session,
  stack: string,
  flags: DeployFlags,
  world: DeployWorld,
): Promise<void> {
  // A wrong time-out must not be found only after the build.
  timeoutOf(flags);
  if (!isOnlyShown(flags) && flags.yes !== true && !session.terminal.isInputTyped) {
    throw new UsageError('stack deploy: there is no terminal to ask at: add --yes, or --plan to see what would change');
  }
  const sent = await send(session, stack, flags, world);
  if (sent === undefined) return;
  await (flags.detach === true ? tellLeftDatabases(session, { stack }) : followStack(session, sent.accepted, sent));
}

/** Goes on until the leader has accepted the deployment. Undefined after a preview. */
async function send(
  session: Session,
  stack: string,
  flags: DeployFlags,
  world: DeployWorld,
): Promise<Sent | undefined> {
  const stopped = async (error: unknown): Promise<never> => {
    if (session.signal.aborted && !isOnlyShown(flags)) await session.note('swarmctl: stopped; no service was changed');
    throw error;
  };
  using workplace = await openWorkplace(session, world).catch(stopped);
  const ready = await makeReady({ ...workplace, session }, stack, flags, world).catch(stopped);
  if (ready === undefined) return undefined;
  const { order } = ready;
  const agree = (isFirst: boolean) => ready.agree(isFirst).catch(stopped);
  return await submitAgreed(session, { stack, order, flags, agree });
}

/** Does all that comes before the plan. Undefined after a preview. */
async function makeReady(
  workplace: Omit<Tools, 'compose'>,
  stack: string,
  flags: DeployFlags,
  world: DeployWorld,
): Promise<Pick<Agreement, 'order' | 'agree'> | undefined> {
  const { session, docker, isAdmin } = workplace;
  // An empty plan is refused for a stack that is not the user's, and so before the build.
  if (!isAdmin && flags.print !== true) await planStack(session, emptyWish(stack), world.files.random);
  const absolute = (path: string): string => world.files.absolute(path);
  const compose = await ComposeCli.open(session, { ...flags, stack }, { docker, absolute });
  const tools = { ...workplace, compose };
  const first = await prepare(tools);
  const spared = await sparedBy(compose, first, flags);
  if (isOnlyShown(flags)) {
    await preview(tools, { ...first, flags, spared }, world);
    return undefined;
  }
  if (first.conflict !== undefined) throw refusal(first.conflict);
  const built = await buildImages(tools, first, world.files.random);
  const learnsVolumes = await pullNewImages({ ...tools, built }, first.project, first.site);
  const prepared = learnsVolumes || built.size > 0 ? await prepare(tools, first, built) : first;
  const images = namesOf(built);
  const order = await newOrder(session, world, compose.invocation.directory);
  const agree = async (isFirst: boolean): Promise<Agreed> => {
    // What the project becomes depends on what runs.
    const now = isFirst ? prepared : await prepare(tools, prepared, built);
    const left = isFirst ? spared : await sparedBy(compose, now, flags);
    return agreeOn(
      tools,
      { ...now, flags, spared: left, text: stackText(now.file, images) },
      { images, isFirst },
      world,
    );
  };
  return { order, agree };
}

/** Shows the plan, asks, and then delivers the images. */
async function agreeOn(
  tools: Tools,
  deployment: Deployment,
  { images, isFirst }: { readonly images: Images; readonly isFirst: boolean },
  world: DeployWorld,
): Promise<Agreed> {
  const { session, docker } = tools;
  const { project, flags, site, claims, directories } = deployment;
  const finder = new ImageFinder(tools, deployment, { ...flags, built: images, isPreview: false });
  // A registry knows the digest of a built image only after the push, so such a project is planned again then.
  const isPushed = [...images.values()].some((image) => !isSwarmImage(image));
  const shown = await plan(session, deployment, finder, world);
  await show(session, shown, deployment);
  if (flags.yes !== true)
    await confirm(session, `Deploy ${project.name}?`, isFirst ? undefined : 'no service was changed');
  await deliverImages(tools, { stack: project.name, images, plan: shown.deployer.plan }, finder);
  const { deployer, messages } = isPushed ? await plan(session, deployment, finder, world) : shown;
  if (isPushed && (await shown.deployer.isOutdated())) throw new PlanOutdated(project.name);
  for (const line of messages) if (!shown.messages.includes(line)) await session.note(line);
  // Compose creates the sources of bind mounts too.
  for (const path of directories) docker.makeDirectory(path);
  return { deployer, claim: { volumes: claims, nodeId: site.nodeId, node: site.hostnames.get(site.nodeId) ?? '' } };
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

function isOnlyShown({ plan: isPlan, print }: DeployFlags): boolean {
  return isPlan === true || print === true;
}

async function preview(tools: Tools, prepared: Omit<Deployment, 'text'>, world: DeployWorld): Promise<void> {
  const { session } = tools;
  const images = unbuiltImages(prepared);
  if (images.size > 0) {
    await session.note(`note: not built, so changed sources do not show: ${[...images.keys()].join(', ')}`);
  }
  if (prepared.conflict !== undefined) await session.note(`note: ${oneLine(prepared.conflict)}`);
  const text = stackText(prepared.file, images);
  if (prepared.flags.print === true) {
    for (const note of printNotes(prepared.project)) await session.note(note);
    return session.print(text);
  }
  const finder = new ImageFinder(tools, prepared, { ...prepared.flags, built: images, isPreview: true });
  await show(session, await plan(session, { ...prepared, text }, finder, world), prepared);
}

async function plan(
  session: Session,
  deployment: Deployment,
  { find }: ImageFinder,
  world: DeployWorld,
): Promise<Planned> {
  const { project, site, claims, flags, text } = deployment;
  const stack = project.name;
  const dockerFlags = [...(flags.withRegistryAuth === true ? ['--with-registry-auth'] : []), '--compose-file', '-'];
  const { items, messages } = await readStackFile(session, { stack, flags: dockerFlags, input: text, find }, world);
  const claimed = Object.fromEntries(claims.map((volume) => [volume, site.nodeId]));
  const { declared, notes } = declare(items, deployment, flags.prune === true ? deployment.spared : undefined);
  const wish = { stack, declared, claims: claimed };
  return { deployer: await planStack(session, wish, world.files.random), messages: [...messages, ...notes] };
}

function show(
  session: Session,
  { deployer, messages }: Planned,
  { project, spared, flags }: Omit<Deployment, 'text'>,
): Promise<void> {
  return showPlan(session, deployer.plan, messages, {
    showValues: flags.showValues,
    spared,
    adapt: projectSteps(project),
  });
}
