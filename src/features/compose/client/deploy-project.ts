import {
  isSwarmImage,
  nameOf,
  nodeName,
  PlannedStep_Action,
  PlannedStep_Kind,
  stackOf,
  warningNotice,
  type DataLoss,
  type Notice,
  type PlannedStep,
  type Service,
  type ServiceSpec,
  type StackItem,
  type StackPlan,
  type StackVariable,
} from '../../../api/index.js';
import { isWithin, refusal } from '../../../base/index.js';
import { lossIds, withLossId } from '../../../specs/losses.js';
import { directoryMounts, overlap } from '../../data/model/index.js';
import {
  emptyStack,
  planDeployment,
  PlanOutdated,
  type Agreed,
  type PlannedDeployment,
  type Submission,
} from '../../deployments/client/index.js';
import type { VolumeClaim } from '../../deployments/client/submit.js';
import type { PlanView } from '../../deployments/client/plan-view.js';
import { newOrder } from '../../deployments/client/submit.js';
import { lossesOfPlan } from '../../deployments/manager/index.js';
import { replacedSettingLosses } from '../../folders/client/conflicts.js';
import type { PlannedSettings } from '../../folders/model/changes.js';
import { readPreview } from '../../previews/client/previews.js';
import { checkPreviewFlag } from '../../previews/model/renewal.js';
import type { BuiltImages } from '../model/builds.js';
import { dataOrigins } from '../model/data-origins.js';
import { declare, printNotes, sparedServices } from '../model/declare.js';
import { lossesOfEmptyMembers } from '../model/empty-members.js';
import { missingPasswords } from '../model/missing-passwords.js';
import { containersOfStack } from '../model/folder-roots.js';
import { sendingOf } from '../model/folder-settings.js';
import { describeProject } from '../model/found-projects.js';
import { discardLosses, largeFilesObstacle, leftBehindNotices, type LargeFiles } from '../model/left-behind.js';
import { hostPathsOf } from '../model/mounts.js';
import { neededServices, unsharedValues } from '../model/named-services.js';
import { projectNodeIdOf } from '../model/placement.js';
import { namedServicesOf } from '../model/project.js';
import { Remarks } from '../model/remarks.js';
import { stackText, withImages } from '../model/stack-file.js';
import { swarmName } from '../model/swarm-names.js';
import { readBuildFile } from './build-inputs.js';
import { ComposeCli, type BuildFlags, type ProjectDeps, type ProjectFlags } from './compose-cli.js';
import type { Toolchain } from './deps.js';
import { editedVariableLosses, rememberSeen } from './edited-variables.js';
import { explainMissingCompose } from './environment-checks.js';
import { ImageFinder } from './image-finder.js';
import { pullNewImages } from './image-volumes.js';
import {
  buildImages,
  deliverableOf,
  deliverImages,
  namesOf,
  pushNotes,
  refuseKeysInBuilds,
  unbuiltImages,
} from './images.js';
import { machineLogins } from './machine-logins.js';
import { claimsByNode } from './node-data.js';
import { prepare, refuseObstacles, type Prepared } from './prepare.js';
import { bindFolders } from './project-folders.js';
import { projectItems } from './project-items.js';
import { projectSteps } from './project-plan.js';
import { compareWithCompose, fetchImages, takeoverObstacles, takeoverRequest, takeoverTimeMs } from './takeover.js';
import { withInputLabels } from './unchanged-image.js';
import { unsetVariableLosses, whichAreUnset } from './unset-variables.js';
import { variableUses } from './variable-uses.js';

/** The flags of `swarmctl stack deploy` for a Compose project. */
export interface ProjectOptions extends ProjectFlags, BuildFlags {
  /** The services to build and change. Absent or empty means all. */
  readonly services?: readonly string[];
  readonly plan?: boolean;
  readonly print?: boolean;
  readonly showValues?: boolean;
  readonly prune?: boolean;
  readonly newDefaults?: boolean;
  readonly withRegistryAuth?: boolean;
  readonly push?: boolean;
  readonly adopt?: string | true;
  readonly largeFiles?: LargeFiles;
  /** Makes the stack a preview, which expires after this time. */
  readonly previewMs?: number | undefined;
  /** The user's timeout. In a takeover, it limits how long the stack may take to start. */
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
  /** The client's own warnings and notes, which are shown with the leader's plan. */
  readonly messages: readonly Notice[];
  /** The ids of the leader's losses that the client knows to be none. */
  readonly disproved: readonly string[];
  /** The values of env files that the swarm has not seen yet, although it stores their variables. */
  readonly unseen: readonly StackVariable[];
}

/**
 * A callback that shows a plan to the user, and throws unless the plan may be carried out.
 * @param messages the client's own warnings and notes, to be shown with the leader's plan.
 * @param isFirst false if the project was planned again, as after a concurrent change of the stack.
 * @returns the ids of the losses that the user has named.
 */
export type Review = (
  plan: StackPlan,
  messages: readonly Notice[],
  view: PlanView,
  isFirst: boolean,
) => Promise<readonly string[]>;

/** The project to deploy, and the callbacks that talk to the user. */
export interface ProjectRequest extends Pick<ProjectDeps, 'offerTakeover'> {
  readonly stack: string;
  readonly flags: ProjectOptions;
  readonly review: Review;
}

/**
 * A built project that can be submitted. `agree` plans it, has the user review the plan, and delivers the images.
 * `submitDeployment` calls `agree` again if the plan has become outdated. `order` (a `DeploymentOrder`) identifies the
 * request, with its user and commit.
 */
interface ReadyProject extends Pick<Submission, 'order' | 'agree'> {
  /** Whether the last plan that the user has agreed to takes over a Compose project. */
  readonly adopts: () => boolean;
}

/**
 * Makes a Compose project ready to be submitted: reads and translates it, and builds its images. With `--plan` or
 * `--print`, it builds nothing, only shows the result, and returns undefined.
 */
export async function readyProject(
  toolchain: Toolchain,
  { stack, flags, review, offerTakeover }: ProjectRequest,
): Promise<ReadyProject | undefined> {
  const { connection, machine } = toolchain;
  await checkStack(toolchain, stack, flags);
  const compose = await ComposeCli.open(toolchain, { ...flags, stack });
  compose.startReading(flags.prune === true);
  const services = flags.services?.length ? flags.services.map(swarmName) : undefined;
  const deps = {
    ...toolchain,
    compose,
    wantsNewDefaults: flags.newDefaults === true,
    wantsPush: flags.push === true,
    withRegistryAuth: flags.withRegistryAuth === true,
    isPreview: flags.previewMs !== undefined,
    mayBindFolders: flags.print !== true,
    adopt: flags.adopt,
    offerTakeover: services === undefined ? offerTakeover : undefined,
    services,
  };
  const first = await prepare(deps).catch((error: unknown) => explainMissingCompose(toolchain, error));
  const spared = await servicesToSpare(compose, first, flags);
  if (isOnlyShown(flags)) {
    await showOnly(deps, { ...first, flags, spared }, review);
    return undefined;
  }
  const obstacle = first.conflict ?? largeFilesObstacle(first.opened.takeover?.matches ?? [], flags.largeFiles);
  if (obstacle !== undefined) throw refusal(obstacle);
  // `newOrder` asks git for the commit. It is awaited later, so that git runs while the images are built.
  const ordering = newOrder(connection, machine, compose.invocation.directory);
  ordering.catch(() => undefined);
  await using cleanUp = new AsyncDisposableStack();
  const built = await buildImages(deps, first, cleanUp, flags);
  // Images are pulled to learn which volumes they declare, except in a takeover. There a pull could point a tag at a
  // newer image than the one that Compose's container runs, so that the takeover might change the image. The containers
  // show their volumes anyway.
  const learnsVolumes =
    first.opened.takeover === undefined && (await pullNewImages({ ...deps, built }, first.project, first.deployTarget));
  const prepared = learnsVolumes || built.size > 0 ? await prepare(deps, first, built) : first;
  const hasStoredVariables = (await compose.known()).variables.length > 0;
  const order = { ...(await ordering), hasStoredVariables };
  let adopts = false;
  const agree = async (isFirst: boolean): Promise<Agreed> => {
    // A retry translates the project again, because the deployed services, on which the translation depends, have
    // changed.
    const now = isFirst ? prepared : await prepare(deps, prepared, built);
    const sparedNow = isFirst ? spared : await servicesToSpare(compose, now, flags);
    const file = withInputLabels({ ...now, file: withImages(now.file, namesOf(built)) }, built);
    const agreed = await agreeOn(deps, { ...now, flags, spared: sparedNow, file }, { built, isFirst, review });
    adopts = now.opened.takeover !== undefined;
    return agreed;
  };
  return { order, agree, adopts: () => adopts };
}

/**
 * Refuses the deployment if the user may not change the stack, or if `--preview` does not match whether the existing
 * stack is a preview. The leader checks both in every plan. So this function has it plan an empty stack of that name,
 * and discards the plan. The user thus learns of a refusal before the build.
 */
async function checkStack(
  { connection, machine, isAdmin }: Pick<Toolchain, 'connection' | 'machine' | 'isAdmin'>,
  stack: string,
  { previewMs, print }: ProjectOptions,
) {
  if (previewMs !== undefined) checkPreviewFlag(stack, previewMs);
  if (print === true || (isAdmin && previewMs === undefined && !(await readPreview(connection, stack)))) return;
  await planDeployment(connection, emptyStack(stack, previewMs), machine.files.random);
}

/**
 * Plans the project, has the user review the plan, and then prepares the nodes: it delivers the images, and creates
 * directories and the volumes of folders.
 */
async function agreeOn(
  deps: ProjectDeps,
  translated: TranslatedProject,
  { built, isFirst, review }: { readonly built: BuiltImages; readonly isFirst: boolean; readonly review: Review },
): Promise<Agreed> {
  const { report, docker } = deps;
  const { project, deployTarget, directories, conflict, opened } = translated;
  if (conflict !== undefined) throw refusal(conflict);
  const finder = new ImageFinder(deps, translated, { built: namesOf(built), isPlan: false });
  const images = deliverableOf(built);
  // A built image gets its digest only when it is pushed. A project with such an image is therefore planned again after
  // the push.
  const isPushed = [...images.values()].some((image) => !isSwarmImage(image));
  const reviewed = await plan(deps, translated, finder);
  await reportData(deps, translated, reviewed.items);
  const named = await review(
    withImageCauses(reviewed.planned.plan, project.name, built),
    [...reviewed.messages, ...(await pushNotes(images, finder))],
    viewOf(translated),
    isFirst,
  );
  await rememberSeen(deps, reviewed.unseen);
  await deliverImages(deps, { stack: project.name, images, steps: reviewed.planned.plan.steps, deployTarget }, finder);
  const { planned, items, messages, disproved } = isPushed ? await plan(deps, translated, finder) : reviewed;
  if (isPushed && (await reviewed.planned.isOutdated())) throw new PlanOutdated(project.name);
  const isNew = ({ text }: Notice): boolean => !reviewed.messages.some((shown) => shown.text === text);
  if (isPushed) await report({ kind: 'replanned', messages: messages.filter(isNew) });
  // Missing sources of bind mounts are created, as Compose would do.
  for (const path of directories) docker.makeDirectory(path);
  await bindFolders(deps, translated.folders.bound, deployTarget);
  if (opened.takeover !== undefined) {
    await fetchImages(deps, translated, items, planned.plan);
    await report({ kind: 'takeover-ready', project: describeProject(opened.takeover.found) });
  }
  return { planned, claims: claimsOf(translated, planned.plan), lose: [...named, ...disproved] };
}

/** The project's claims, and those of the emptied folders whose loss the plan has the user name. */
function claimsOf(translated: TranslatedProject, stackPlan: StackPlan): readonly VolumeClaim[] {
  const lostNames = lossesOfPlan(stackPlan).map(({ name }) => name);
  const claims = new Map(translated.claims);
  for (const { loss, emptiedVolume } of translated.projectLosses) {
    if (emptiedVolume !== undefined && lostNames.includes(loss.name))
      claims.set(emptiedVolume, translated.deployTarget.nodeId);
  }
  return claimsByNode({ ...translated, claims });
}

/**
 * For a first deployment, reports where each volume's data come from, and what a takeover changes. It refuses a takeover
 * that cannot succeed with the containers as they are.
 */
async function reportData(deps: ProjectDeps, prepared: TranslatedProject, items: readonly StackItem[]): Promise<void> {
  const { report, docker } = deps;
  const { project, deployTarget, opened, folders, directories, flags } = prepared;
  if (containersOfStack(project.name, deployTarget).length > 0) return;
  if (opened.takeover !== undefined) {
    const { found, matches } = opened.takeover;
    const remarks = new Remarks();
    const differences = await compareWithCompose(deps, prepared, matches, items, remarks);
    await report({ kind: 'takeover-planned', project: describeProject(found), differences });
    await refuseObstacles(deps, project.name, remarks);
    const { hostname } = found.node;
    const notices = leftBehindNotices(matches, hostname, flags.largeFiles);
    await report({ kind: 'left-behind', notices, losses: discardLosses(matches, hostname, flags.largeFiles) });
  }
  const created = directories.filter((path) => !docker.exists(path));
  const origins = dataOrigins(project, { ...prepared, bound: folders.bound, created });
  if (origins.length > 0) await report({ kind: 'data-origins', origins });
}

/**
 * The deployed services that `--prune` must keep, because they are only left out by an inactive profile. To find them,
 * Compose has to read all profiles, which may fail. With `--prune`, that failure is an error. Without it, the list only
 * affects the wording of the plan, so the failure is ignored.
 */
async function servicesToSpare(
  compose: ComposeCli,
  { project, deployTarget }: Prepared,
  { prune }: ProjectOptions,
): Promise<readonly string[]> {
  const isLeftOut = (service: Service): boolean =>
    stackOf(service.spec) === project.name && !(nameOf(service).slice(project.name.length + 1) in project.services);
  if (prune !== true && !deployTarget.services.some(isLeftOut)) return [];
  const all = await (prune === true ? compose.allServices() : compose.allServices().catch(() => []));
  return sparedServices(project, all, deployTarget);
}

/** Whether the command only prints a plan or a stack file, and builds and changes nothing. */
export function isOnlyShown({ plan: isPlan, print }: ProjectOptions): boolean {
  return isPlan === true || print === true;
}

async function showOnly(deps: ProjectDeps, prepared: TranslatedProject, review: Review): Promise<void> {
  const { report } = deps;
  const images = unbuiltImages(prepared);
  if (images.size > 0) await report({ kind: 'not-built', services: [...images.keys()] });
  if (prepared.conflict !== undefined) await report({ kind: 'compose-running', reason: prepared.conflict });
  if (prepared.flags.print === true) {
    return report({ kind: 'stack-file', text: stackText(prepared.file, images), messages: printNotes(prepared.file) });
  }
  await refuseKeysInBuilds(deps, prepared);
  const finder = new ImageFinder(deps, prepared, { built: images, isPlan: true });
  const file = withInputLabels({ ...prepared, file: withImages(prepared.file, images) }, new Map());
  const { planned, items, messages } = await plan(deps, { ...prepared, file }, finder);
  await reportData(deps, prepared, items);
  await review(planned.plan, [...messages, ...(await pushNotes(images, finder))], viewOf(prepared), true);
}

/** Makes the specs, has the leader plan them, and adds the obstacles and warnings that only the client knows. */
async function plan(deps: ProjectDeps, translated: TranslatedProject, { find }: ImageFinder): Promise<ProjectPlan> {
  const { project, deployTarget, claims, flags, file } = translated;
  const stack = project.name;
  const { connection, machine } = deps;
  const read = (path: string, bytesMax: number) => readBuildFile(deps, path, bytesMax);
  const loginDeps = { ...machine, clock: connection.clock, signal: connection.signal, read };
  const loginFor = flags.withRegistryAuth === true ? await machineLogins(loginDeps) : undefined;
  const { items, messages } = await projectItems(deps, { stack, file, deployTarget, find, loginFor });
  const { declared, notes } = declare(items, translated, flags.prune === true ? translated.spared : undefined);
  const variables = await variableUses(deps, translated);
  const unset = await unsetVariableLosses(deps, variables.uses, deployTarget);
  const edited = await editedVariableLosses(deps, translated.opened.overridden, variables.uses);
  const replaced = await replacedSettingLosses(connection, stack, editedSettings(translated));
  const { leftOut } = translated.opened;
  // The services that a command does not name keep what they have from a file.
  const leftOutFiles = deps.services === undefined ? leftOut?.paths : (await deps.compose.known()).leftOutFiles;
  const wanted = {
    stack,
    declared: { ...declared, previewMs: flags.previewMs ?? 0 },
    claims: Object.fromEntries(claims),
    adoption: takeoverRequest(
      translated,
      takeoverTimeMs(flags.timeoutMs, connection.timeLimit.leftMs),
      flags.largeFiles,
    ),
    variableSources: {
      files: translated.opened.envFiles,
      uses: variables.uses,
      shellNames: unset.shellNames,
      leftOutFiles: [...(leftOutFiles ?? [])],
    },
  };
  const planned = await planDeployment(connection, wanted, machine.files.random);
  const specs = items.flatMap(({ object }) => (object.case === 'service' ? object.value : []));
  const deployed = deployTarget.services.filter(({ spec }) => stackOf(spec) === stack);
  const obstacles = [...planned.plan.obstacles, ...takeoverObstacles(translated, planned.plan)];
  let steps = withoutBoundDirectories(planned.plan.steps, specs, translated);
  const stillLost = lossIds(lossesOfPlan({ ...planned.plan, steps }));
  const disproved = lossIds(lossesOfPlan(planned.plan)).filter((id) => !stillLost.includes(id));
  const unshared = deps.services === undefined ? [] : unsharedValues(specs, steps, { project, deployed });
  if (deps.services !== undefined) {
    obstacles.push(...neededServices(specs, steps, { stack, deployed, all: Object.keys(project.services) }));
    steps = steps.filter(({ action, reason }) => action !== PlannedStep_Action.KEEP || reason !== '');
  }
  const left = [...translated.losses, ...lossesOfEmptyMembers(specs, deployTarget, translated.holders)];
  const identified = (loss: DataLoss): DataLoss => withLossId(loss, planned.plan.basis);
  // A preview is made to be thrown away.
  steps = withLosses(
    steps,
    deps.isPreview ? left : [...left, ...replaced, ...lossesOfNamed(translated)].map(identified),
  );
  const open = missingPasswords(specs, {
    written: await deps.compose.written(),
    deployed,
    isUnset: await whichAreUnset(deps),
  });
  const dropped = steps.some(changesService) ? (leftOut?.losses ?? []) : [];
  steps = withLosses(steps, [...unset.losses, ...edited.losses, ...open, ...dropped].map(identified));
  return {
    planned: { ...planned, plan: { ...planned.plan, steps, obstacles } },
    items,
    disproved,
    unseen: edited.unseen,
    messages: [...messages, ...variables.notes, ...notes, ...unshared.map(warningNotice)],
  };
}

/** Tells in each step why the service's image is new, which only the client knows. */
function withImageCauses(stackPlan: StackPlan, stack: string, built: BuiltImages): StackPlan {
  const causes = new Map([...built].map(([name, image]) => [`${stack}_${name}`, image.causes ?? []]));
  const steps = stackPlan.steps.map((step) => {
    const isUpdated = step.kind === PlannedStep_Kind.SERVICE && step.action === PlannedStep_Action.UPDATE;
    return isUpdated ? { ...step, imageCauses: [...(causes.get(step.name) ?? [])] } : step;
  });
  return { ...stackPlan, steps };
}

/**
 * Takes back the leader's warnings about directories that stay in use through the volume of a folder. The leader cannot
 * know that, because the client binds these volumes only after the plan.
 */
function withoutBoundDirectories(
  steps: PlannedStep[],
  specs: readonly ServiceSpec[],
  { folders, deployTarget }: TranslatedProject,
): PlannedStep[] {
  const node = deployTarget.nodes.find(({ id }) => id === projectNodeIdOf(deployTarget));
  if (node === undefined || folders.bound.length === 0) return steps;
  const directoryOf = (volume: string): string => folders.bound.find((one) => one.volume === volume)?.directory ?? '';
  const bound = directoryMounts(specs, node, directoryOf).filter(({ volume }) => volume !== undefined);
  const staysInUse = ({ name, hostname }: DataLoss): boolean =>
    hostname === nodeName(node) && bound.some(({ directory }) => directory === name);
  return steps.map((step) => {
    const texts = step.losses.filter(staysInUse).map(({ text }) => text);
    const others = (all: readonly string[]): string[] => all.filter((text) => !texts.includes(text));
    return {
      ...step,
      losses: step.losses.filter((loss) => !staysInUse(loss)),
      risks: others(step.risks),
      plan: step.plan && { ...step.plan, warnings: others(step.plan.warnings) },
    };
  });
}

function changesService({ kind, action }: PlannedStep): boolean {
  return kind === PlannedStep_Kind.SERVICE && [PlannedStep_Action.UPDATE, PlannedStep_Action.REMOVE].includes(action);
}

/** The project's losses, without those of files that only the services mount which the command does not name. */
function lossesOfNamed(translated: TranslatedProject): readonly DataLoss[] {
  const roots = namedRoots(translated);
  const isMounted = (source: string): boolean => roots?.some((root) => overlap(root, source)) ?? true;
  return translated.projectLosses.flatMap(({ loss, source }) =>
    source === undefined || isMounted(source) ? loss : [],
  );
}

/** Adds the losses that only the client has found to the plan's last service, unless the leader has named them too. */
function withLosses(steps: PlannedStep[], found: readonly DataLoss[]): PlannedStep[] {
  const known = steps.flatMap(({ losses }) => losses);
  const added = found.filter((loss) => !known.some((one) => one.name === loss.name && one.hostname === loss.hostname));
  const last = steps.findLast(({ kind }) => kind === PlannedStep_Kind.SERVICE);
  return steps.map((step) => (step === last ? { ...step, losses: [...step.losses, ...added] } : step));
}

function viewOf(translated: TranslatedProject): PlanView {
  const { project, spared, flags, folders } = translated;
  const files = folders.checkout.changes(namedRoots(translated));
  return { showValues: flags.showValues, spared, adapt: projectSteps(project), files };
}

/** With `send: always`, the user has chosen the project's version for good. */
function editedSettings(translated: TranslatedProject): readonly PlannedSettings[] {
  const { checkout, settings } = translated.folders;
  const roots = namedRoots(translated);
  return checkout.editedSettings(
    (source) => sendingOf(source, settings) !== 'always' && (roots?.some((root) => isWithin(source, root)) ?? true),
  );
}

/** The paths that the named services mount. Undefined if the deployment changes all services. */
function namedRoots({ flags, opened, file }: TranslatedProject): readonly string[] | undefined {
  if (!flags.services?.length) return undefined;
  return namedServicesOf(opened.project)
    .filter(({ name }) => name in file.services)
    .flatMap(hostPathsOf);
}
