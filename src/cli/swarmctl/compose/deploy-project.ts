import { create, DataRecordSchema, dataResource, isSwarmImage } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { confirm } from '../confirm.js';
import type { World } from '../program.js';
import { oneLine } from '../render/text.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';
import { endedTasks, followStack } from '../stack/follow-stack.js';
import { planDeployment, runDetached } from '../stack/plan-deployment.js';
import { showPlan } from '../stack/show-plan.js';
import { UsageError } from '../usage-error.js';
import { ComposeCli, type ProjectFlags } from './compose-cli.js';
import { pullNewImages } from './image-volumes.js';
import { buildImages, deliverImages, newestImages, unbuiltImages, unpulledImages } from './images.js';
import { prepare, type Prepared, type Tools } from './prepare.js';
import { projectPlan } from './project-plan.js';
import { stackText } from './stack-file.js';
import { checkTools } from './surroundings.js';

export interface DeployFlags extends ProjectFlags, WaitFlags {
  readonly plan?: boolean;
  readonly print?: boolean;
  readonly yes?: boolean;
  readonly prune?: boolean;
  readonly withRegistryAuth?: boolean;
}

export type DeployWorld = Pick<World, 'docker' | 'openDocker' | 'openEngine' | 'files' | 'version'>;

/** The docker command's warning about an image that it found in no registry. */
const NO_DIGEST = /image (\S+) could not be accessed on a registry[^]*?versions of the image\./g;

interface Deployment extends Prepared {
  readonly flags: DeployFlags;
  /** The stack file. It holds values from .env, so it travels only by standard input. */
  readonly text: string;
}

/** Builds a Compose project, shows the plan, asks, deploys and waits. */
export async function deployProject(
  session: Session,
  stack: string,
  flags: DeployFlags,
  world: DeployWorld,
): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  const isPreview = flags.plan === true || flags.print === true;
  if (!isPreview && flags.yes !== true && !session.terminal.isInputTyped) {
    throw new UsageError('stack deploy: there is no terminal to ask at: add --yes, or --plan to see what would change');
  }
  using docker = await world.openDocker();
  const address = await checkTools(session, docker);
  using engine = world.openEngine(address);
  const absolute = (path: string): string => world.files.absolute(path);
  const compose = await ComposeCli.open(session, { ...flags, stack }, { docker, absolute });
  const tools = { session, docker, compose, engine, address };
  const first = await prepare(tools);
  if (isPreview) return await preview(session, first, flags, world);
  if (first.conflict !== undefined) throw new SwarmError(Code.FAILED_PRECONDITION, first.conflict);
  const built = await buildImages(tools, first.project);
  const prepared = (await pullNewImages(tools, first.project, first.site)) ? await prepare(tools, first) : first;
  const { project, file } = prepared;
  const text = stackText(file, new Map([...built, ...(await newestImages(tools, project, built))]));
  const deployment = { ...prepared, flags, text };
  await plan(session, deployment, world);
  if (flags.yes !== true) await confirm(session, `Deploy ${stack}?`);
  await deliverImages(tools, built);
  const names = Object.keys(project.services).map((name) => `${stack}_${name}`);
  const earlier = await endedTasks(session, names);
  await apply(tools, deployment);
  if (flags.detach !== true) await followStack(session, { stack, names, earlier, timeoutMs });
}

async function preview(session: Session, prepared: Prepared, flags: DeployFlags, world: DeployWorld): Promise<void> {
  const images = unbuiltImages(prepared);
  if (images.size > 0) {
    await session.note(`note: not built, so changed sources do not show: ${[...images.keys()].join(', ')}`);
  }
  if (prepared.conflict !== undefined) await session.note(`note: ${oneLine(prepared.conflict)}`);
  const text = stackText(prepared.file, new Map([...unpulledImages(prepared), ...images]));
  await (flags.print === true ? session.print(text) : plan(session, { ...prepared, flags, text }, world));
}

async function plan(session: Session, deployment: Deployment, world: DeployWorld): Promise<void> {
  const { project, site, claims, text } = deployment;
  const records = claims.map((volume) => ({
    ...dataResource(create(DataRecordSchema, { volume, nodeId: site.nodeId })),
    id: volume,
  }));
  const planned = await planDeployment(
    session,
    { stack: project.name, args: argumentsOf(deployment), input: text, records },
    { runDocker: world.docker, random: world.files.random, version: world.version },
  );
  await showPlan(session, projectPlan(planned, project));
}

async function apply({ session, docker }: Tools, deployment: Deployment): Promise<void> {
  const { site, claims, directories, flags, text } = deployment;
  for (const path of directories) docker.makeDirectory(path);
  const claim = { volumes: [...claims], nodeId: site.nodeId, keepOutdated: true };
  if (claims.length > 0) await session.data.assignData(claim, session.call);
  const args = [...(flags.withRegistryAuth === true ? ['--with-registry-auth'] : []), ...argumentsOf(deployment)];
  // As under Compose, and as in the plan, a tag that has moved in its registry replaces no task.
  const { code, err } = await runDetached('changed', args, (all) => docker.run(all, { input: text }, session.signal));
  const messages = err.replaceAll(NO_DIGEST, (_warning, image: string) =>
    isSwarmImage(image) ? '' : `warning: no registry gave the digest of ${image}: nodes may run different versions`,
  );
  const lines = [...new Set(messages.split('\n').map(oneLine))].filter((line) => line !== '');
  const failure = code === 0 ? undefined : (lines.pop() ?? 'it failed without a reason');
  for (const line of lines) await session.note(line);
  if (failure === undefined) return;
  throw new SwarmError(Code.ABORTED, `docker stack deploy: ${failure}; the same command completes the deployment`);
}

function argumentsOf({ project, flags }: Deployment): readonly string[] {
  return ['--compose-file', '-', ...(flags.prune === true ? ['--prune'] : []), '--', project.name];
}
