import { callWithin, RPC_TIMEOUT_MS } from '../../../agent/deadline.js';
import type { ComposeProjects } from '../../../agent/exec/index.js';
import type { RequestTaker } from '../../../agent/request-taker.js';
import {
  Adoptions,
  create,
  ResumptionSchema,
  type ProjectOrder,
  type ProjectReport,
  type Resumption,
  type SavedProject,
  type SavedProject_Container,
} from '../../../api/index.js';
import {
  errorText,
  MINUTE_MS,
  NEVER,
  OneAtATime,
  pollUntil,
  refusal,
  reportBug,
  type Clock,
  type FeatureLog,
} from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';
import { asideName } from '../../data/model/index.js';
import { containerCopyLabels } from '../model/own-files.js';
import { watchStartedContainers } from './staying-up.js';

/**
 * How long the start of a container waits for the health check of a container that it depends on. After this time, it
 * starts anyway.
 */
const HEALTH_WAIT_MS = MINUTE_MS;
const HEALTH_POLL_MS = 250;

/** The limit on the paths that a report names for one folder, because the report is kept in the store. */
const PATHS_MAX = 20;

type Container = SavedProject_Container;

type Result = Partial<
  Pick<
    ProjectReport,
    | 'containers'
    | 'differences'
    | 'saved'
    | 'missing'
    | 'resumption'
    | 'oldCopies'
    | 'envFiles'
    | 'innerMounts'
    | 'fileHashes'
    | 'buildFiles'
  >
>;

/**
 * Runs the leader's requests about the Compose projects on this node, such as to stop, resume or remove a project. The
 * protocol calls such a request an order.
 */
export class ProjectOrders {
  /**
   * Stops and resumes run one after the other. Each continues after the agent's session has ended, so a request from
   * the next leader has to wait for it.
   */
  readonly #stopsAndResumes = new OneAtATime();
  /** Removals have their own queue. They copy files, and a stopped project must not wait for that before it resumes. */
  readonly #removals = new OneAtATime();

  constructor(
    private readonly projects: ComposeProjects,
    private readonly deps: { readonly clock: Clock; readonly log: FeatureLog },
  ) {}

  /**
   * Returns the handler for one session with a manager. It runs each request, and sends the result through `channel`.
   */
  taker(channel: RpcChannel): RequestTaker {
    const { clock, log } = this.deps;
    const projectOrder = async (request: ProjectOrder, signal: AbortSignal): Promise<void> => {
      const report = await this.#execute(request, signal).catch((error: unknown) => {
        reportBug(log, error);
        return { error: errorText(error) };
      });
      await callWithin(clock, RPC_TIMEOUT_MS, signal, (options) =>
        createClient(Adoptions, channel).reportProject({ orderId: request.id, report }, options),
      ).catch((error: unknown) => log.debug({ error: errorText(error) }, 'cannot report on a Compose project'));
    };
    return { abilities: ['takesProjects'], takes: { projectOrder } };
  }

  async #execute({ action, stack }: ProjectOrder, signal: AbortSignal): Promise<Result> {
    const { projects } = this;
    switch (action.case) {
      case 'inspect':
        return { containers: await projects.inspect(action.value, signal) };
      case 'compare':
        if (projects.compare === undefined) throw refusal('its executor cannot compare containers');
        return { differences: await projects.compare(action.value, signal) };
      case 'read':
        return { envFiles: await projects.envFiles(action.value.project, action.value.path, signal) };
      case 'findMounts':
        return { innerMounts: (await projects.innerMounts?.(action.value.directories)) ?? [] };
      case 'hash':
        return { fileHashes: (await projects.hashFiles?.(action.value)) ?? {} };
      case 'listBuildFiles':
        return { buildFiles: (await projects.buildFiles?.(action.value, signal)) ?? [] };
      case 'save':
        return { saved: await this.#save(action.value, signal) };
      case 'bind':
        for (const folder of action.value.folders) await projects.bind(folder, signal);
        return {};
      case 'stop':
        await this.#stopsAndResumes.run(() => this.#stop(action.value), signal);
        return {};
      case 'resume':
        return this.#resume(action.value, stack, signal);
      case 'remove':
        return { oldCopies: await this.#removals.run(() => this.#remove(action.value, stack, signal), signal) };
      case undefined:
        throw refusal('its swarmd is too old for this: upgrade it');
    }
  }

  /**
   * Describes the project's containers, and chooses the name of the volume that will keep each container's files and
   * log. The leader stores these names, so that every attempt to remove the project uses the same volumes.
   */
  async #save(project: string, signal: AbortSignal): Promise<SavedProject> {
    const saved = await this.projects.save(project, signal);
    const nowMs = this.deps.clock.nowMs();
    return { ...saved, containers: saved.containers.map((one) => ({ ...one, oldCopy: asideName(one.name, nowMs) })) };
  }

  /**
   * Removes the project's containers and networks. Each container's files and log are first saved in a volume, called
   * an old copy, and the names of these volumes are returned. If that fails for a container, it stays, and the others
   * are still removed.
   */
  async #remove(saved: SavedProject, stack: string, signal: AbortSignal): Promise<string[]> {
    const { projects } = this;
    for (const volume of saved.folderVolumes) await projects.untrackFolder(volume, signal);
    const oldCopies: string[] = [];
    const remove = async (container: Container): Promise<void> => {
      const { id, name, discardsFiles, discardsLog } = container;
      // A stored project may have no name for the old copy.
      const volume = container.oldCopy || asideName(name, this.deps.clock.nowMs());
      const runsAgain = Boolean((await projects.stateOf(id, signal))?.startedAt);
      // The container runs and the stack has no tasks here, so the user has gone back to Compose while the removal was
      // stuck. The container stays, and gets its restart policy back.
      if (runsAgain && !(await projects.runsTasksOf(stack, signal)))
        return projects.setRestartPolicy(id, container.restartPolicy, container.restartAttempts, signal);
      if (runsAgain) await projects.stop(id, signal);
      const aside = { id, volume, labels: containerCopyLabels(container, stack), discardsFiles, discardsLog };
      if (await projects.setAside(aside, signal)) oldCopies.push(volume);
      await projects.remove(id, signal);
    };
    // The containers are removed one at a time, so that each copy of files sees how much free space the others have
    // left.
    const { containers } = saved;
    await inDependencyOrder(containers, (one, other) => containers.indexOf(other) < containers.indexOf(one), remove);
    for (const id of saved.networkIds) await projects.removeNetwork(id, signal);
    return oldCopies;
  }

  async #stop({ containers, folderVolumes }: SavedProject): Promise<void> {
    for (const volume of folderVolumes) await this.projects.trackFolder(volume, NEVER);
    // The restart policy is set to `no`, because after a reboot the engine would start even a stopped container that
    // has `restart: always`.
    for (const { id } of containers) await this.projects.setRestartPolicy(id, 'no', 0, NEVER);
    await inDependencyOrder(
      containers,
      (one, other) => Object.hasOwn(other.dependsOn, one.service),
      ({ id }) => this.projects.stop(id, NEVER),
    );
  }

  async #resume({ containers, folderVolumes }: SavedProject, stack: string, signal: AbortSignal): Promise<Result> {
    const { projects } = this;
    const undo = async () => {
      if (await projects.runsTasksOf(stack, NEVER)) throw refusal(`tasks of ${stack} are still running`);
      const folders = await this.#restoreFolders(folderVolumes);
      return { folders, missing: await this.#start(containers) };
    };
    const { folders, missing } = await this.#stopsAndResumes.run(undo, signal);
    const started = containers.filter(({ name, startedAt }) => startedAt !== '' && !missing.includes(name));
    const failing = await watchStartedContainers(started, { projects, clock: this.deps.clock, signal });
    return { missing, resumption: create(ResumptionSchema, { ...folders, failing }) };
  }

  /**
   * Undoes the takeover's changes to the project's folders. Errors are reported and not thrown, because the application
   * is down, and Compose's containers must start in any case.
   */
  async #restoreFolders(volumes: readonly string[]): Promise<Pick<Resumption, 'writtenPaths' | 'folderErrors'>> {
    const writtenPaths: string[] = [];
    const folderErrors: string[] = [];
    for (const volume of volumes) {
      try {
        writtenPaths.push(...(await this.projects.restoreFolder(volume, NEVER)).slice(0, PATHS_MAX));
      } catch (error) {
        folderErrors.push(errorText(error));
      }
    }
    return { writtenPaths, folderErrors };
  }

  /**
   * Gives the containers their restart policies back, and starts those that ran before the takeover. Returns the names
   * of the containers that should start, but that somebody has removed.
   */
  async #start(containers: readonly Container[]): Promise<string[]> {
    const { projects } = this;
    const missing: string[] = [];
    const resume = async ({ id, name, service, startedAt, restartPolicy, restartAttempts }: Container) => {
      await projects.setRestartPolicy(id, restartPolicy, restartAttempts, NEVER);
      if (startedAt === '') return;
      const state = await projects.stateOf(id, NEVER);
      if (state === undefined) return void missing.push(name);
      // The container has not stopped since the takeover began. The engine may still be stopping it for an earlier
      // swarmd process, and would then ignore the start. So the stop is completed first.
      if (state.startedAt === startedAt) await projects.stop(id, NEVER);
      await projects.start(id, NEVER);
      if (containers.some(({ dependsOn }) => dependsOn[service] === 'service_healthy'))
        await this.#waitForHealthCheck(id);
    };
    await inDependencyOrder(containers, (one, other) => Object.hasOwn(one.dependsOn, other.service), resume);
    return missing;
  }

  async #waitForHealthCheck(id: string): Promise<void> {
    const isChecked = async () => (await this.projects.stateOf(id, NEVER))?.isStarting !== true || undefined;
    await pollUntil(isChecked, { ...this.deps, signal: NEVER, periodMs: HEALTH_POLL_MS, timeoutMs: HEALTH_WAIT_MS });
  }
}

/**
 * Calls `act` for each container once all containers that it waits for are done. If `act` fails, the other containers
 * still get their turn, and all errors are thrown together at the end.
 */
async function inDependencyOrder(
  containers: readonly Container[],
  waitsFor: (one: Container, other: Container) => boolean,
  act: (container: Container) => Promise<void>,
): Promise<void> {
  const errors: string[] = [];
  const begun = new Map<Container, Promise<void>>();
  const begin = (one: Container): Promise<void> => {
    const known = begun.get(one);
    if (known !== undefined) return known;
    // This placeholder breaks cycles: containers from different versions of a Compose file can depend on each other.
    begun.set(one, Promise.resolve());
    const done = Promise.all(containers.filter((other) => waitsFor(one, other)).map(begin))
      .then(() => act(one))
      .catch((error: unknown) => void errors.push(`container ${one.name}: ${errorText(error)}`));
    begun.set(one, done);
    return done;
  };
  await Promise.all(containers.map(begin));
  if (errors.length > 0) throw refusal(errors.sort().join('; '));
}
