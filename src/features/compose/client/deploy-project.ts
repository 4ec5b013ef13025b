import {
  isSwarmImage,
  nameOf,
  PlannedStep_Action,
  stackOf,
  type Service,
  type StackItem,
  type StackPlan,
} from '../../../api/index.js';
import { refusal } from '../../../base/index.js';
import {
  emptyStack,
  planDeployment,
  PlanOutdated,
  type Agreed,
  type PlannedDeployment,
  type Submission,
} from '../../deployments/client/index.js';
import type { PlanView } from '../../deployments/client/plan-view.js';
import { newOrder } from '../../deployments/client/submit.js';
import { lossWarnings } from '../../deployments/manager/index.js';
import { readPreview } from '../../previews/client/previews.js';
import { checkPreviewFlag } from '../../previews/model/renewal.js';
import type { BuiltImages } from '../model/builds.js';
import { dataOrigins } from '../model/data-origins.js';
import { declare, printNotes, sparedServices } from '../model/declare.js';
import { containersOfStack } from '../model/folder-roots.js';
import { describeProject } from '../model/found-projects.js';
import { leftBehindLines, openChoice, type LargeFiles } from '../model/left-behind.js';
import { hostPathsOf } from '../model/mounts.js';
import { neededServices, unsharedValues } from '../model/named-services.js';
import { membersOf } from '../model/project.js';
import { stackText, withImages } from '../model/stack-file.js';
import { swarmName } from '../model/swarm-names.js';
import { ComposeCli, type BuildFlags, type ProjectDeps, type ProjectFlags } from './compose-cli.js';
import type { Toolchain } from './deps.js';
import { ImageFinder } from './image-finder.js';
import { pullNewImages } from './image-volumes.js';
import {
  buildImages,
  copiedInstead,
  deliverableOf,
  deliverImages,
  namesOf,
  pushNotes,
  unbuiltImages,
} from './images.js';
import { machineLogins } from './machine-logins.js';
import { prepare, type Prepared } from './prepare.js';
import { bindFolders } from './project-folders.js';
import { projectItems } from './project-items.js';
import { projectSteps } from './project-plan.js';
import { compareWithCompose, fetchImages, takeoverObstacles, takeoverRequest, takeoverTimeMs } from './takeover.js';
import { withInputLabels } from './unchanged-image.js';
import { variableUses } from './variable-uses.js';

export interface ProjectOptions extends ProjectFlags, BuildFlags {
  /** Only these are built and changed. None stands for all. */
  readonly services?: readonly string[];
  readonly plan?: boolean;
  readonly print?: boolean;
  readonly showValues?: boolean;
  readonly prune?: boolean;
  readonly newDefaults?: boolean;
  readonly withRegistryAuth?: boolean;
  readonly adopt?: string | true;
  readonly largeFiles?: LargeFiles;
  /** Makes the stack a preview, which expires after this time. */
  readonly previewMs?: number | undefined;
  /** How long a stack that takes over a project may take to start. */
  readonly timeoutMs?: number | undefined;
}

interface TranslatedProject extends Prepared {
  readonly flags: ProjectOptions;
  /** The services that stay even with `--prune`, because their profile is not selected. */
  readonly spared: readonly string[];
}

interface ProjectPlan {
  readonly planned: PlannedDeployment;
  readonly items: readonly StackItem[];
  /** Warnings and notes that the plan lacks. */
  readonly messages: readonly string[];
}

/**
 * Presents a plan, and throws unless it may be carried out.
 * @param messages warnings and notes that the plan lacks.
 */
export type Review = (plan: StackPlan, messages: readonly string[], view: PlanView, isFirst: boolean) => Promise<void>;

/** The project that a command is about, and who sees its plans. */
export interface ProjectRequest extends Pick<ProjectDeps, 'offerTakeover'> {
  readonly stack: string;
  readonly flags: ProjectOptions;
  readonly review: Review;
}

interface ReadyProject extends Pick<Submission, 'order' | 'agree'> {
  /** Whether the last plan that was agreed takes over a Compose project. */
  readonly adopts: () => boolean;
}

/** Reads and builds a Compose project, so that it can be submitted. Undefined if it is only shown. */
export async function readyProject(
  toolchain: Toolchain,
  { stack, flags, review, offerTakeover }: ProjectRequest,
): Promise<ReadyProject | undefined> {
  const { connection, machine } = toolchain;
  await checkStack(toolchain, stack, flags);
  const compose = await ComposeCli.open(toolchain, { ...flags, stack });
  const services = flags.services?.length ? flags.services.map(swarmName) : undefined;
  const tools = {
    ...toolchain,
    compose,
    wantsNewDefaults: flags.newDefaults === true,
    isPreview: flags.previewMs !== undefined,
    mayBindFolders: flags.print !== true,
    adopt: flags.adopt,
    offerTakeover: services === undefined ? offerTakeover : undefined,
    services,
  };
  const first = await prepare(tools);
  const spared = await sparedBy(compose, first, flags);
  if (isOnlyShown(flags)) {
    await showOnly(tools, { ...first, flags, spared }, review);
    return undefined;
  }
  const obstacle = first.conflict ?? openChoice(first.opened.takeover?.twins ?? [], flags.largeFiles);
  if (obstacle !== undefined) throw refusal(obstacle);
  let built = await buildImages(tools, first, flags);
  // A pull could move the tags of the running containers, whose volumes are known anyway.
  const learnsVolumes =
    first.opened.takeover === undefined && (await pullNewImages({ ...tools, built }, first.project, first.site));
  let prepared = learnsVolumes || built.size > 0 ? await prepare(tools, first, built) : first;
  const hasStoredVariables = (await compose.known()).variables.length > 0;
  const order = { ...(await newOrder(connection, machine, compose.invocation.directory)), hasStoredVariables };
  let adopts = false;
  const agree = async (isFirst: boolean): Promise<Agreed> => {
    // What the project becomes depends on what runs.
    const now = isFirst ? prepared : await prepare(tools, prepared, built);
    const left = isFirst ? spared : await sparedBy(compose, now, flags);
    const file = withInputLabels({ ...now, file: withImages(now.file, namesOf(built)) }, built);
    return agreeOn(tools, { ...now, flags, spared: left, file }, { built, isFirst, review }).then(
      (agreed) => {
        adopts = now.opened.takeover !== undefined;
        return agreed;
      },
      async (error: unknown) => {
        [prepared, built] = await copiedInstead(tools, prepared, built, error);
        return agree(false);
      },
    );
  };
  return { order, agree, adopts: () => adopts };
}

/** An empty plan is refused, and so before the build, if the stack is not the user's, or not of the kind that is asked for. */
async function checkStack(
  { connection, machine, isAdmin }: Toolchain,
  stack: string,
  { previewMs, print }: ProjectOptions,
) {
  if (previewMs !== undefined) checkPreviewFlag(stack, previewMs);
  if (print === true || (isAdmin && previewMs === undefined && !(await readPreview(connection, stack)))) return;
  await planDeployment(connection, emptyStack(stack, previewMs), machine.files.random);
}

/** Has the plan reviewed, and then delivers the images. */
async function agreeOn(
  tools: ProjectDeps,
  translated: TranslatedProject,
  { built, isFirst, review }: { readonly built: BuiltImages; readonly isFirst: boolean; readonly review: Review },
): Promise<Agreed> {
  const { report, docker } = tools;
  const { project, flags, site, claims, directories, conflict, opened } = translated;
  if (conflict !== undefined) throw refusal(conflict);
  const finder = new ImageFinder(tools, translated, { ...flags, built: namesOf(built), isPlan: false });
  const images = deliverableOf(built);
  // A registry knows the digest of a built image only after the push, so such a project is planned again then.
  const isPushed = [...images.values()].some((image) => !isSwarmImage(image));
  const shown = await plan(tools, translated, finder);
  await reportData(tools, translated, shown.items);
  await review(
    shown.planned.plan,
    [...shown.messages, ...(await pushNotes(images, finder))],
    viewOf(translated),
    isFirst,
  );
  await deliverImages(tools, { stack: project.name, images, steps: shown.planned.plan.steps, site }, finder);
  const { planned, items, messages } = isPushed ? await plan(tools, translated, finder) : shown;
  if (isPushed && (await shown.planned.isOutdated())) throw new PlanOutdated(project.name);
  if (isPushed)
    await report({ kind: 'replanned', messages: messages.filter((line) => !shown.messages.includes(line)) });
  // Compose creates the sources of bind mounts too.
  for (const path of directories) docker.makeDirectory(path);
  await bindFolders(tools, translated.folders.bound, site);
  if (opened.takeover !== undefined) {
    await fetchImages(tools, translated, items, planned.plan);
    await report({ kind: 'takeover-ready', project: describeProject(opened.takeover.found) });
  }
  const byNode = [...Map.groupBy(claims.keys(), (volume) => claims.get(volume) ?? '')];
  return {
    planned,
    claims: byNode.map(([nodeId, volumes]) => ({ volumes, nodeId, node: site.hostnames.get(nodeId) ?? '' })),
  };
}

/** Tells what a first deployment begins with. */
async function reportData(tools: ProjectDeps, prepared: TranslatedProject, items: readonly StackItem[]): Promise<void> {
  const { report, docker } = tools;
  const { project, site, opened, folders, directories, flags } = prepared;
  if (containersOfStack(project.name, site).length > 0) return;
  if (opened.takeover !== undefined) {
    const { found, twins } = opened.takeover;
    const differences = await compareWithCompose(tools, prepared, twins, items);
    await report({ kind: 'takeover-planned', project: describeProject(found), differences });
    await report({ kind: 'left-behind', lines: leftBehindLines(twins, found.node.hostname, flags.largeFiles) });
  }
  const created = directories.filter((path) => !docker.exists(path));
  const origins = dataOrigins(project, { ...prepared, bound: folders.bound, created });
  if (origins.length > 0) await report({ kind: 'data-origins', origins });
}

/** Without `--prune` these only word the plan, so a profile that Compose cannot read is then no obstacle. */
async function sparedBy(
  compose: ComposeCli,
  { project, site }: Prepared,
  { prune }: ProjectOptions,
): Promise<readonly string[]> {
  const isLeftOut = (service: Service): boolean =>
    stackOf(service.spec) === project.name && !(nameOf(service).slice(project.name.length + 1) in project.services);
  if (prune !== true && !site.services.some(isLeftOut)) return [];
  const all = await (prune === true ? compose.allServices() : compose.allServices().catch(() => []));
  return sparedServices(project, all, site);
}

export function isOnlyShown({ plan: isPlan, print }: ProjectOptions): boolean {
  return isPlan === true || print === true;
}

async function showOnly(tools: ProjectDeps, prepared: TranslatedProject, review: Review): Promise<void> {
  const { report } = tools;
  const images = unbuiltImages(prepared);
  if (images.size > 0) await report({ kind: 'not-built', services: [...images.keys()] });
  if (prepared.conflict !== undefined) await report({ kind: 'compose-running', reason: prepared.conflict });
  if (prepared.flags.print === true) {
    return report({ kind: 'stack-file', text: stackText(prepared.file, images), messages: printNotes(prepared.file) });
  }
  const finder = new ImageFinder(tools, prepared, { ...prepared.flags, built: images, isPlan: true });
  const file = withInputLabels({ ...prepared, file: withImages(prepared.file, images) }, new Map());
  const { planned, items, messages } = await plan(tools, { ...prepared, file }, finder);
  await reportData(tools, prepared, items);
  await review(planned.plan, [...messages, ...(await pushNotes(images, finder))], viewOf(prepared), true);
}

async function plan(tools: ProjectDeps, translated: TranslatedProject, { find }: ImageFinder): Promise<ProjectPlan> {
  const { project, site, claims, flags, file } = translated;
  const stack = project.name;
  const { connection, machine, docker } = tools;
  const read = (path: string, bytesMax: number) => (docker.exists(path) ? machine.readFile(path, bytesMax) : undefined);
  const deps = { ...machine, clock: connection.clock, signal: connection.signal, read };
  const loginFor = flags.withRegistryAuth === true ? await machineLogins(deps) : undefined;
  const { items, messages } = await projectItems(tools, { stack, file, site, find, loginFor });
  const { declared, notes } = declare(items, translated, flags.prune === true ? translated.spared : undefined);
  const variables = await variableUses(tools, translated);
  const wanted = {
    stack,
    declared: { ...declared, previewMs: flags.previewMs ?? 0 },
    claims: Object.fromEntries(claims),
    adoption: takeoverRequest(
      translated,
      takeoverTimeMs(flags.timeoutMs, connection.timeLimit.leftMs),
      flags.largeFiles,
    ),
    variableSources: { files: translated.opened.envFiles, uses: variables.uses },
  };
  const planned = await planDeployment(connection, wanted, machine.files.random);
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  const deployed = site.services.filter(({ spec }) => stackOf(spec) === stack);
  const obstacles = [...planned.plan.obstacles, ...takeoverObstacles(translated, planned.plan)];
  let { steps } = planned.plan;
  const unshared = tools.services === undefined ? [] : unsharedValues(specs, steps, { project, deployed });
  if (tools.services !== undefined) {
    obstacles.push(...neededServices(specs, steps, { stack, deployed, all: Object.keys(project.services) }));
    steps = steps.filter(({ action, detail }) => action !== PlannedStep_Action.KEEP || detail !== '');
  }
  const replaced = new Set([
    ...specs.map((spec) => nameOf({ spec })),
    ...steps.flatMap(({ action, name }) => (action === PlannedStep_Action.REMOVE ? name : [])),
  ]);
  const before = deployed.flatMap(({ spec }) => spec ?? []);
  const after = [...specs, ...before.filter((spec) => !replaced.has(nameOf({ spec })))];
  // An older leader does not look for them.
  const risks = steps.flatMap((step) => step.risks);
  const losses = lossWarnings(before, after, 'deployment').filter((text) => !risks.includes(text));
  return {
    planned: { ...planned, plan: { ...planned.plan, steps, obstacles } },
    items,
    messages: [
      ...messages,
      ...variables.notes,
      ...notes,
      ...[...losses, ...unshared].map((text) => `warning: ${text}`),
    ],
  };
}

function viewOf({ project, spared, flags, folders, opened, file }: TranslatedProject): PlanView {
  const named = membersOf(opened.project).filter(({ name }) => name in file.services);
  const files = folders.checkout.changes(flags.services?.length ? named.flatMap(hostPathsOf) : undefined);
  return { showValues: flags.showValues, spared, adapt: projectSteps(project), files };
}
