import {
  CopyCause,
  CopyStanding,
  create,
  isRunnable,
  nameOf,
  PlanDrainResponseSchema,
  serviceNameOf,
  TaskSchema,
  TaskState,
  TaskStatusSchema,
  VolumeMoveSchema,
  type DataRecord,
  type PlanDrainRequest,
  type PlanDrainResponse,
  type Service,
  type Task,
  type TaskSpec,
  type VolumeMove,
} from '../../../api/index.js';
import { commandLine, compareTexts, pollUntil, refusal, SwarmError } from '../../../base/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import { isPreviewTask } from '../../../specs/labels.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  dataRecord,
  dataRecords,
  earlierNodesOf,
  isMoving,
  isOfRemovedSlot,
  mountsVolume,
  moveCommand,
  nodeTrouble,
  servicesOf,
  standbyOf,
} from '../model/index.js';
import type { VolumeLocks } from './volume-locks.js';
import { FULL_SEARCH, type CopyFinder } from './copy-finder.js';
import type { DataDeps, TrialScheduler } from './deps.js';
import { checkImages } from './move-images.js';
import { checkCopying, checkFreeSpace, measured, measuredStandby, type CopyPair } from './readiness.js';
import { nodesWithLeftovers } from './records.js';
import { RemoteVolume } from './remote-volume.js';
import { checkSourceAndTarget, checkReplacement, nodeName, planMove, whatMovesWith, withCompanions } from './rules.js';
import {
  isDeclaredAs,
  movesWithoutCopy,
  servicesRestartedWith,
  servicesTiedTo,
  tasksTiedTo,
  withCurrentPlacement,
} from './users.js';

/** How a drain's plan waits for nodes to reconnect, and for the clean-up after an interrupted move. */
const SETTLING = { periodMs: 250, timeoutMs: 20_000 };

type DrainDeps = DataDeps & { readonly copies: CopyFinder };

type Source = Pick<CopyPair, 'from' | 'source'>;

/**
 * Plans the moves for `swarmctl node drain --move-data`. For each volume of the node, it chooses a target that passes
 * the checks of a move. It changes nothing, except that a target may pull an image.
 */
export async function planDrain(
  request: PlanDrainRequest,
  deps: DrainDeps,
  locks: VolumeLocks,
  signal: AbortSignal,
): Promise<PlanDrainResponse> {
  const { store, clock } = deps;
  const { nodeId } = request;
  const poll = async () => store.view((tx) => isSettled(tx, request, locks)) || undefined;
  await pollUntil(poll, { ...SETTLING, clock, signal });
  const groups: (readonly Source[])[] = [];
  for (const volumes of store.view((tx) => groupsOn(tx, request))) {
    const remotes = volumes.map((volume) => new RemoteVolume(volume, nodeId, deps, signal));
    groups.push(await Promise.all(remotes.map(async (from) => ({ from, source: await measured(from) }))));
  }
  const plan = new DrainPlan(request, await deps.trial(signal), deps, signal);
  const units = store.view((tx) => Map.groupBy(groups, (group) => unitOf(tx, group)));
  const others: (readonly Source[])[] = [];
  for (const [unit, own] of units)
    if (unit === undefined || !(await plan.addToStandby(own.flat()))) others.push(...own);
  // The largest volumes are placed first, because small ones still fit into the space that remains.
  const largestFirst = others.sort((a, b) => Number((sizeOf(b) ?? 0n) - (sizeOf(a) ?? 0n)));
  for (const group of largestFirst) await plan.add(group);
  const movedServiceIds = store.view((tx) => {
    const moved = dataRecords(tx).flatMap((record) => (earlierNodesOf(record)[0] === nodeId ? record.volume : []));
    return servicesRestartedWith(tx, moved).filter((id) => !isPreviewTask(tx.get('service', id)?.spec?.task));
  });
  return create(PlanDrainResponseSchema, { moves: plan.moves, movedServiceIds });
}

/** Collects the moves of a drain. Each choice accounts for the disk space and reservations of the earlier moves. */
class DrainPlan {
  readonly moves: VolumeMove[] = [];
  readonly #pairs: CopyPair[] = [];

  constructor(
    private readonly request: PlanDrainRequest,
    private readonly trial: TrialScheduler,
    private readonly deps: DrainDeps,
    private readonly signal: AbortSignal,
  ) {}

  /** Moves a stack's volumes to their standby, with one outage and no full copy. Returns whether they fit there. */
  async addToStandby(sources: readonly Source[]): Promise<boolean> {
    const nodeId = this.deps.store.view((tx) => standbyNodeOf(tx, sources));
    const move = await this.#choose(sources, (id) => id === nodeId);
    if (move.nodeId !== '') this.moves.push(move);
    return move.nodeId !== '';
  }

  /** Chooses a node for volumes that move together, or notes why each node refuses them. */
  async add(sources: readonly Source[]): Promise<void> {
    this.moves.push(await this.#choose(sources, () => true));
  }

  async #choose(sources: readonly Source[], isAllowed: (nodeId: string) => boolean): Promise<VolumeMove> {
    const { store } = this.deps;
    const volumes = sources.map(({ from }) => from.volume);
    const tied = store.view((tx) => servicesTiedTo(tx, volumes).filter(isDeclared));
    const services = store.view((tx) =>
      tied
        .filter((service) => !hasNoSlotFor(tx, service, volumes))
        .map(nameOf)
        .sort(),
    );
    const move = { ...create(VolumeMoveSchema, { volumes, services }), sizeBytes: sizeOf(sources) };
    const refusals = new Set<string>();
    const candidates = store.view((tx) => this.#candidates(tx, tied.map(nameOf)));
    for (const { nodeId, hostname } of candidates.filter((node) => isAllowed(node.nodeId))) {
      try {
        const { replace } = await this.#reserve(sources, nodeId, hostname);
        return { ...move, nodeId, hostname, replace };
      } catch (error) {
        if (this.signal.aborted || !(error instanceof SwarmError)) throw error;
        refusals.add(error.message);
      }
    }
    return { ...move, refusals: [...refusals] };
  }

  /**
   * The possible target nodes, the best first. Nodes with few replicas of the same services are preferred, then nodes
   * with few volumes, and then nodes with few tasks.
   */
  #candidates(tx: ReadTransaction, services: readonly string[]) {
    const { nodeId: sourceId, targetIds } = this.request;
    const records = dataRecords(tx);
    return tx
      .find('node', by.all())
      .filter(({ id }) => id !== sourceId && (targetIds.length === 0 || targetIds.includes(id)))
      .map(({ id }) => {
        const planned = this.moves.filter(({ nodeId }) => nodeId === id);
        const tasks = tx.find('task', by.node(id)).filter(isRunnable);
        const names = [...tasks.map(serviceNameOf), ...planned.flatMap((move) => move.services)];
        return {
          nodeId: id,
          hostname: nodeName(tx, id),
          replicas: names.filter((name) => services.includes(name)).length,
          volumes:
            records.filter(({ nodeId }) => nodeId === id).length + planned.flatMap((move) => move.volumes).length,
          tasks: names.length,
        };
      })
      .sort(
        (a, b) =>
          a.replicas - b.replicas || a.volumes - b.volumes || a.tasks - b.tasks || compareTexts(a.hostname, b.hostname),
      );
  }

  /**
   * Reserves the node's disk space and resources for the volumes and their tasks.
   * @throws a SwarmError that says why they do not fit on the node.
   */
  async #reserve(sources: readonly Source[], nodeId: string, hostname: string): Promise<Pick<VolumeMove, 'replace'>> {
    const { store } = this.deps;
    const volumes = sources.map(({ from }) => from.volume);
    store.view((tx) => {
      const trouble = nodeTrouble(tx.get('node', nodeId));
      if (trouble !== undefined) throw refusal(`node ${hostname} is ${trouble}`);
      const planned = new Map(this.#pairs.map(({ to }) => [to.volume, to.nodeId]));
      planMove(tx, { volumes, nodeId }, (id, task) => this.trial.obstacleOn(id, task), planned);
      checkNoHostDirectory(tx, volumes);
    });
    const pairs: CopyPair[] = [];
    for (const { from, source } of sources) {
      const to = new RemoteVolume(from.volume, nodeId, this.deps, this.signal);
      const [target, standby] = await Promise.all([measured(to), measuredStandby(to)]);
      const pair = { from, source, to, target, standby };
      pairs.push(pair);
      checkSourceAndTarget(from.volume, { name: from.nodeName, state: source }, { name: hostname, state: pair.target });
      checkCopying(pair);
    }
    const existing = pairs.flatMap(({ to, target }) => (target.exists ? to.volume : []));
    const replace = existing.length > 0 && (await this.#areLeftUnchanged(existing, nodeId));
    checkReplacement({ volumes, replace }, existing, hostname);
    const earlier = this.#pairs.filter(({ to }) => to.nodeId === nodeId);
    const last = pairs.at(-1);
    if (last !== undefined) checkFreeSpace([...earlier, ...pairs], last);
    await checkImages(pairs, this.deps, this.signal);
    store.view((tx) => this.#placeTasks(tx, volumes, nodeId));
    this.#pairs.push(...pairs);
    return { replace };
  }

  /** Whether moves have left the node's copies of the volumes, and the current ones contain them. */
  async #areLeftUnchanged(volumes: readonly string[], nodeId: string): Promise<boolean> {
    const { copies } = await this.deps.copies.find({ volumes, detailsNodeId: nodeId }, FULL_SEARCH, this.signal);
    return volumes.every((volume) => {
      const copy = copies.find((one) => one.nodeId === nodeId && one.name === volume);
      return copy?.standing === CopyStanding.CONTAINED && copy.departure?.cause === CopyCause.MOVE;
    });
  }

  #placeTasks(tx: ReadTransaction, volumes: readonly string[], nodeId: string): void {
    const running = tasksTiedTo(tx, volumes).filter(isRunnable);
    // Services without a task are checked too: a stopped service or a cron job must be able to start on that node
    // later.
    const futureTasks = servicesTiedTo(tx, volumes)
      .filter(({ id }) => !running.some(({ serviceId }) => serviceId === id))
      .map((service) => ({
        ...create(TaskSchema, { id: service.id, serviceId: service.id }),
        // A removed slot may never return, so its volume may share a node with the other replicas.
        spec: hasNoSlotFor(tx, service, volumes) ? withoutReplicaLimit(service.spec?.task) : service.spec?.task,
        serviceAnnotations: service.spec?.annotations,
      }));
    const leaving = running.filter((task) => task.nodeId !== nodeId);
    const status = create(TaskStatusSchema, { state: TaskState.ASSIGNED });
    const plannedId = ({ id }: Task): string => `${id}.planned`;
    for (const task of [...futureTasks, ...leaving]) {
      const obstacle = this.trial.obstacleOn(nodeId, leaving.includes(task) ? withCurrentPlacement(tx, task) : task);
      if (obstacle !== undefined) {
        for (const placed of running) this.trial.remove(plannedId(placed));
        throw refusal(`service ${serviceNameOf(task)} could not run on ${nodeName(tx, nodeId)}: ${obstacle}`);
      }
      if (running.includes(task)) this.trial.change({ ...task, id: plannedId(task), nodeId, status });
    }
  }
}

/** The node that has a standby of one of the volumes. */
function standbyNodeOf(tx: ReadTransaction, sources: readonly Source[]): string | undefined {
  return sources.flatMap(({ from }) => standbyOf(dataRecord(tx, from.volume))?.nodeId ?? [])[0];
}

/** The same text for the volumes of a stack that have their standby on one node. Undefined without a standby. */
function unitOf(tx: ReadTransaction, sources: readonly Source[]): string | undefined {
  const nodeId = standbyNodeOf(tx, sources);
  return nodeId && `${dataRecord(tx, sources[0]?.from.volume ?? '')?.stack} ${nodeId}`;
}

/** Whether the service mounts the volumes only in slots that scaling down has removed. */
function hasNoSlotFor(tx: ReadTransaction, service: Service, volumes: readonly string[]): boolean {
  const own = volumes.filter((volume) => mountsVolume(service, volume));
  return own.length > 0 && own.every((volume) => isOfRemovedSlot(tx, service, volume));
}

function withoutReplicaLimit(spec: TaskSpec | undefined): TaskSpec | undefined {
  return spec?.placement === undefined ? spec : { ...spec, placement: { ...spec.placement, maxReplicas: 0n } };
}

/** Whether no node is still connecting, and no move or restore is at work on this node's volumes. */
function isSettled(tx: ReadTransaction, request: PlanDrainRequest, locks: VolumeLocks): boolean {
  const isConnecting = tx.find('node', by.all()).some((node) => nodeTrouble(node) === 'not connected');
  if (isConnecting) return false;
  return recordsToMove(tx, request).every(
    (record) => !isMoving(record) && !locks.has(record.volume) && nodesWithLeftovers(record).length === 0,
  );
}

function recordsToMove(tx: ReadTransaction, { nodeId, stayingVolumes }: PlanDrainRequest): readonly DataRecord[] {
  return dataRecords(tx).filter((record) => record.nodeId === nodeId && !stayingVolumes.includes(record.volume));
}

/** The node's volumes, in sets that must move together. */
function groupsOn(tx: ReadTransaction, request: PlanDrainRequest): readonly (readonly string[])[] {
  const { nodeId } = request;
  const records = recordsToMove(tx, request);
  const own = records.map(({ volume }) => volume);
  if (own.length > 0 && nodeTrouble(tx.get('node', nodeId)) === 'down') {
    throw refusal(
      `node ${nodeName(tx, nodeId)} is down, so its volumes cannot be copied: start it, or restore their backups with swarmctl data restore`,
    );
  }
  const ungrouped = new Set(
    own.sort((a, b) => Number(movesWithoutCopy(tx, a)) - Number(movesWithoutCopy(tx, b)) || compareTexts(a, b)),
  );
  const groups: string[][] = [];
  for (const volume of ungrouped) {
    const together = withFormerCompanions(tx, volume, records);
    groups.push(together.filter((other) => ungrouped.has(other)));
    for (const companion of withCompanions(tx, together)) ungrouped.delete(companion);
  }
  return groups;
}

/**
 * The volumes that move with `first`, and those that a service once mounted together with them. They must stay on one
 * node too, because a rollback or another deployment of the stack would mount them together again.
 */
function withFormerCompanions(tx: ReadTransaction, first: string, records: readonly DataRecord[]): readonly string[] {
  const isUnused = ({ volume }: DataRecord): boolean => servicesOf(tx, [volume]).length === 0;
  const group = new Set(whatMovesWith(tx, [first]));
  for (const volume of group) {
    const record = records.find((one) => one.volume === volume);
    if (record === undefined) continue;
    const former = records
      .filter((other) => mayHaveSharedTask(record, other) && [record, other].some(isUnused))
      .map((other) => other.volume)
      .filter((other) => !group.has(other) && !movesWithoutCopy(tx, other));
    for (const other of whatMovesWith(tx, former)) group.add(other);
  }
  return [...group];
}

function mayHaveSharedTask(a: DataRecord, b: DataRecord): boolean {
  return a.uses.some((one) => b.uses.some(({ service, target }) => service === one.service && target !== one.target));
}

/**
 * Refuses to move volumes that a task mounts together with a volume that is bound to a host directory. That directory
 * is not copied, and only the user knows which other node has its files.
 */
function checkNoHostDirectory(tx: ReadTransaction, volumes: readonly string[]): void {
  const bound = withCompanions(tx, volumes).find(
    (other) => !volumes.includes(other) && isDeclaredAs(tx, other, 'bound'),
  );
  if (bound === undefined) return;
  const command = commandLine(moveCommand([...volumes]));
  throw refusal(`volume ${bound} is a directory of the host: copy it to another node yourself, then run ${command}`);
}

function sizeOf(sources: readonly Source[]): bigint | undefined {
  const sizes = sources.flatMap(({ source }) => source.sizeBytes ?? []);
  return sizes.length < sources.length ? undefined : sizes.reduce((sum, size) => sum + size, 0n);
}
