import {
  aborted,
  containBug,
  contained,
  featureLog,
  isTransient,
  supervised,
  type Clock,
  type FeatureName,
  type Logger,
  type Random,
  type Supervisor,
} from '../base/index.js';
import { ProjectOrders } from '../features/adoption/agent/project-orders.js';
import { withBackupPipe } from '../features/backups/agent/piped-controller.js';
import { SharedPauses } from '../features/backups/agent/shared-pauses.js';
import { owningTaskId } from '../features/backups/agent/scratch-server.js';
import { usesSwarmKeys } from '../features/backups/model/index.js';
import { FileReports } from '../features/data/agent/file-reports.js';
import { OwnFilesKeeper } from '../features/data/agent/own-files-keeper.js';
import { watchPlainServers } from '../features/data/agent/plain-server-watch.js';
import { volumeAccess } from '../features/data/agent/volume-access.js';
import { VolumeGate } from '../features/data/agent/volume-gate.js';
import { VolumeInspector } from '../features/data/agent/volume-inspector.js';
import { Cleaner, DiskWatch, PruneQuestions, type CleanerDeps } from '../features/disks/agent/index.js';
import { FailureLabel } from '../features/findings/agent/failure-label.js';
import { imageTaker } from '../features/images/agent/image-offers.js';
import { SwarmImages } from '../features/images/agent/swarm-images.js';
import { inventoryTaker } from '../features/inventory/agent/inventory-orders.js';
import { LogKeeper } from '../features/logs/agent/log-keeper.js';
import type { LogStore } from '../features/logs/model/log-store.js';
import { probeTaker } from '../features/paths/agent/probe-orders.js';
import { RouteKeeper } from '../features/proxy/agent/route-keeper.js';
import { urlTaker } from '../features/proxy/agent/url-orders.js';
import { taskAccess } from '../features/tunnels/agent/task-access.js';
import { AgentTunnels } from '../features/tunnels/agent/tunnels.js';
import { UsageReports } from '../features/usage/agent/usage-reports.js';
import type { Executor } from './exec/index.js';
import { answerRequests } from './manager-requests.js';
import type { RequestTaker } from './request-taker.js';
import type { ManagerConnection, SessionHandlers } from './session.js';
import type { TaskSteps, Worker, WorkerTask } from './worker.js';

export interface FeatureOptions {
  /** Refuses exec, attach, cp and port-forward through managers. */
  readonly noExec?: boolean;
}

export interface FeatureDeps {
  readonly executor: Executor;
  /** Where to note the images that this node fetches. Absent: it removes none. */
  readonly imageFile?: CleanerDeps['file'];
  /** Absent: logs end with their containers. */
  readonly logStore?: LogStore | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  /** Absent: an unexpected error in a feature ends the node. */
  readonly supervisor?: Supervisor | undefined;
}

/** Builds the features' parts on a node. The worker needs some of them, and the others need the worker. */
export function createFeatures(options: FeatureOptions, deps: FeatureDeps, workerWith: (steps: TaskSteps) => Worker) {
  const { executor, clock, log, supervisor } = deps;
  const logOf = (feature: FeatureName) => featureLog(supervisor, feature, log);
  const images = new SwarmImages({ executor, clock });
  const inspector = executor.localVolumes && new VolumeInspector(executor.localVolumes.stamps, deps);
  const gate = new VolumeGate({ inspector, files: executor.localVolumes?.files, clock });
  const tasks = () => [...worker.tasks()].map(({ task }) => task);
  const files = executor.containerFiles;
  const reports = files && new FileReports({ files, tasks, clock, log: logOf('data') });
  const ownFiles = files && new OwnFilesKeeper({ files, clock, log: logOf('data') });
  const workerTasks = () => [...worker.tasks()];
  const store = deps.logStore;
  const logs =
    store && new LogKeeper({ store, tasks: workerTasks, isRestricted: usesSwarmKeys, clock, log: logOf('logs') });
  const worker: Worker = workerWith(taskSteps({ ...deps, reports, ownFiles, logs }, images, gate, workerTasks));
  const routes = new RouteKeeper({ worker, clock, log: logOf('proxy') });
  const storage = executor.storage;
  const file = deps.imageFile;
  const cleaner = storage && file && new Cleaner({ executor, storage, file, worker, clock, log: logOf('disks') });
  const prunes = new PruneQuestions();
  const projects =
    executor.composeProjects && new ProjectOrders(executor.composeProjects, { clock, log: logOf('adoption') });
  const handlers = {
    image: (name: string, _input: unknown, signal: AbortSignal) => images.send(name, signal),
    task: taskAccess(options, { worker, log }),
    volume: volumeAccess(executor, inspector, (name, pull, signal) => cleaner?.fetching(name, pull, signal) ?? pull()),
  };
  let tunnels: AgentTunnels | undefined;
  const labelDelayMs = (): number =>
    cleaner?.isPruning ? Infinity : Math.max(tunnels?.graceMs ?? 0, logs?.graceMs ?? 0);
  const disk = new DiskWatch(deps, labelDelayMs);
  const failure = new FailureLabel(deps);
  const containers = executor.localVolumes?.containers;
  const taker = (feature: FeatureName, build: () => RequestTaker | undefined) => {
    const built = contained(supervisor, feature, build);
    return built && ([feature, built] as const);
  };
  return {
    worker,
    cleaner,
    prunes,
    logs,
    keepLogs: supervised(supervisor, 'logs', (signal) => logs?.run(signal) ?? aborted(signal)),
    view: () => ({ tasks: tasks(), channel: gate.channel }),
    /** Engine labels for the node's description. */
    labels: async (signal: AbortSignal) => ({
      ...(await disk.labels(signal).catch((error: unknown) => {
        containBug(supervisor, 'disks', error);
        return {};
      })),
      ...contained(supervisor, 'findings', () => failure.labels(labelDelayMs())),
      ...logs?.labels(labelDelayMs() === 0),
    }),
    watchLabels: (onChange: () => void) => supervised(supervisor, 'disks', (signal) => disk.run(onChange, signal)),
    onAssignments: () => {
      contained(supervisor, 'data', () => gate.noteKeptMounts(worker.tasks()));
      contained(supervisor, 'proxy', () => routes.reconcile());
    },
    /** The parts that run as long as one session. */
    inSession: (connection: ManagerConnection): SessionHandlers['beside'] => {
      const { channel } = connection;
      const takers = [
        taker('usage', () => executor.usage && new UsageReports({ ...deps, log: logOf('usage') })),
        taker('images', () => executor.images && imageTaker(channel, { ...deps, cleaner })),
        taker('inventory', () => inventoryTaker(channel, { ...deps, log: logOf('inventory') })),
        taker('paths', () => probeTaker(channel, deps)),
        taker('proxy', () => urlTaker(channel, { worker, clock, log: logOf('proxy') })),
        taker('adoption', () => projects?.taker(channel)),
        taker('tunnels', () => (tunnels = new AgentTunnels({ connection, handlers, clock, log: logOf('tunnels') }))),
        taker('logs', () => logs?.taker(channel)),
        taker('disks', () => cleaner),
      ].filter((one) => one !== undefined);
      const loop = (feature: FeatureName, part: { run(to: typeof channel, signal: AbortSignal): Promise<void> }) =>
        supervised(supervisor, feature, (signal) => part.run(channel, signal), isTransient);
      const parts = [loop('disks', prunes), loop('images', images), loop('data', gate), loop('proxy', routes)];
      const volumes = executor.localVolumes;
      if (containers !== undefined && volumes !== undefined) {
        const watched = { containers, volumes, tasks, clock, log: logOf('data') };
        parts.push(supervised(supervisor, 'data', (signal) => watchPlainServers(channel, watched, signal)));
      }
      if (ownFiles) parts.push(supervised(supervisor, 'data', (signal) => ownFiles.run(signal)));
      if (reports) parts.push(loop('data', reports));
      parts.push((signal) => answerRequests(channel, takers, signal, supervisor));
      return parts.map((run) => (_sessionId, signal) => run(signal));
    },
  };
}

function taskSteps(
  deps: FeatureDeps & {
    readonly reports: FileReports | undefined;
    readonly ownFiles: OwnFilesKeeper | undefined;
    readonly logs: LogKeeper | undefined;
  },
  images: SwarmImages,
  gate: VolumeGate,
  tasks: () => WorkerTask[],
): TaskSteps {
  const pauses = new SharedPauses(deps.clock, tasks);
  return {
    before: (task, expanded, mountVolumes) => {
      const checkVolumes = gate.stepFor(task);
      const checkServers = gate.serverStepFor(expanded);
      const fetchImage = images.stepFor(task);
      // A prune may have removed the container of a waiting task, and then its image.
      return {
        prepare: [fetchImage, checkVolumes],
        start: [fetchImage, mountVolumes, deps.reports?.stepFor(task), checkVolumes, checkServers],
      };
    },
    controller: (task, create) =>
      withBackupPipe(task, {
        clock: deps.clock,
        log: featureLog(deps.supervisor, 'backups', deps.log),
        controllerOf: (one) =>
          create(one, {
            checkFolder: (volume, archiveId, signal) => gate.checkFolder({ taskId: one.id, volume, archiveId }, signal),
          }),
        fetchImage: (one, signal) => images.stepFor(one)?.(signal),
        tasks,
        changes: deps.executor.volumeChanges,
        pauses,
      }),
    observe: (task, controller) => {
      contained(deps.supervisor, 'logs', () => deps.logs?.observe(task, controller));
      contained(deps.supervisor, 'data', () => deps.ownFiles?.observe(task));
    },
    beforeRemoval: async (task, controller, signal) => {
      await deps.logs
        ?.beforeRemoval(task, controller, signal)
        .catch((error: unknown) => containBug(deps.supervisor, 'logs', error));
      await deps.ownFiles
        ?.beforeRemoval(task, signal)
        .catch((error: unknown) => containBug(deps.supervisor, 'data', error));
    },
    ownerOf: (id) => contained(deps.supervisor, 'backups', () => owningTaskId(id)),
    release: (taskId) => contained(deps.supervisor, 'data', () => gate.release(taskId)),
  };
}
