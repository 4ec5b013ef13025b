import {
  isOnNode,
  isRunnable,
  nameOf,
  serviceNameOf,
  taskIdIn,
  TaskState,
  taskState,
  type DataRecord,
  type MoveDataRequest,
  type Service,
  type Task,
  type VolumeReport,
} from '../../../api/index.js';
import { argv, Code, commandLine, invalid, refusal, SwarmError } from '../../../base/index.js';
import { servicesGroupedWith } from '../../../specs/groups.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import type { ReadTransaction } from '../../../store/index.js';
import {
  asksForRecord,
  checkOf,
  DATA_LABEL,
  dataOfTask,
  dataRecord,
  dataRecords,
  homeName,
  isMoving,
  isOnEachNode,
  isPerSlot,
  isVolumeName,
  keepsImageVolumes,
  localVolumesOf,
  moveCommand,
  moveTarget,
  nodeTrouble,
  servicesOf,
  slotOfVolume,
  staysWithData,
  volumeInSlot,
  volumePatterns,
  volumeUsers,
  withUses,
} from '../model/index.js';
import { membersTiedTo } from '../model/member-nodes.js';
import type { DataDeps } from './deps.js';
import { checkMembers, type VolumePlaces } from './member-moves.js';
import { nodesWithLeftovers } from './records.js';
import { movesWithoutCopy, needsRecords, liveTasksOf, tasksTiedTo, withCurrentPlacement } from './users.js';

/** The most volumes in one move. Each keeps a tunnel open until all are copied, and a node allows 32 tunnels. */
const VOLUMES_MAX = 24;

/** The hint that is added to the refusal of a move if a constraint ties the service to its node. */
const CONSTRAINT_HINT =
  '. In a Compose project, a bind mount or a port with an address adds that constraint: remove it, and deploy again';

interface VolumeRequest {
  readonly volumes: readonly string[];
  readonly nodeId: string;
}

/** The name of the source or target node of a move, and its report on the volume. */
interface NodeReport {
  readonly name: string;
  readonly state: VolumeReport;
}

/**
 * Checks a move against the store, and returns the records of the volumes to copy: the named ones and those that are
 * mounted with them, unless they are on the node already.
 * @param planned the targets of the moves that come before this one in the same command.
 */
export function planMove(
  tx: ReadTransaction,
  request: VolumeRequest,
  obstacleOn: DataDeps['obstacleOn'],
  planned: VolumePlaces = new Map(),
): readonly DataRecord[] {
  const to = checkRequest(tx, request);
  const group = whatMovesWith(tx, request.volumes).map((volume) => requiredRecord(tx, volume));
  const busy = group.find(isMoving);
  if (busy !== undefined) throw beingChangedError(busy);
  const records = group.filter(({ nodeId }) => nodeId !== request.nodeId);
  if (records.length > VOLUMES_MAX)
    throw refusal(`${records.length} volumes would move at once, and ${VOLUMES_MAX} may`);
  for (const record of records) {
    checkSource(tx, record, to);
    for (const task of liveTasksOf(tx, [record.volume]).filter(isRunnable)) checkUser(tx, task, record);
  }
  const volumes = records.map(({ volume }) => volume);
  checkMembers(tx, volumes, request.nodeId, planned);
  for (const task of tasksGoingTo(tx, { volumes, nodeId: request.nodeId })) checkNoJob(task);
  checkServicesCanRun(tx, { volumes, nodeId: request.nodeId }, obstacleOn);
  return records;
}

/**
 * Refuses to switch volumes to a node on which their services could not run. A node can be paused, and a constraint
 * added, at any time. So whatever has planned with this check repeats it at the last point from which it can go back.
 */
export function checkServicesCanRun(
  tx: ReadTransaction,
  request: VolumeRequest,
  obstacleOn: DataDeps['obstacleOn'],
): void {
  const [first] = tasksKeptOff(tx, request, obstacleOn);
  if (first === undefined) return;
  const { task, obstacle } = first;
  // A task that mounts none of the volumes is in a group (`com.swarmkit.group`) with a task that does.
  const who = localVolumesOf(task).some((own) => request.volumes.includes(own)) ? '' : ' moves with its group, and';
  const hint = obstacle.includes('node.id==') ? CONSTRAINT_HINT : '';
  const to = nodeName(tx, request.nodeId);
  throw refusal(`service ${serviceNameOf(task)}${who} could not run on ${to}: ${obstacle}${hint}`);
}

/** The tasks that would follow the volumes to the node. */
function tasksGoingTo(tx: ReadTransaction, { volumes, nodeId }: VolumeRequest): readonly Task[] {
  return tasksTiedTo(tx, volumes).filter((task) => isRunnable(task) && task.nodeId !== nodeId);
}

/** Those of `tasksGoingTo` that the scheduler would not put on the node, each with the reason. */
function tasksKeptOff(tx: ReadTransaction, request: VolumeRequest, obstacleOn: DataDeps['obstacleOn']) {
  return tasksGoingTo(tx, request).flatMap((task) => {
    const obstacle = obstacleOn(request.nodeId, withCurrentPlacement(tx, task));
    return obstacle === undefined ? [] : { task, obstacle };
  });
}

/**
 * Checks a request of `swarmctl data assign`, which records volumes on another node without copying them. It refuses to
 * separate volumes that a task mounts together. The user must name all of them, because each loses its current files.
 */
export function checkAssignment(tx: ReadTransaction, request: VolumeRequest): void {
  const to = checkRequest(tx, request);
  const records = whatMovesWith(tx, request.volumes).flatMap((volume) => dataRecord(tx, volume) ?? []);
  const moving = records.find(({ movingTo, restoreId }) => movingTo !== '' || restoreId !== '');
  if (moving !== undefined) throw beingChangedError(moving);
  const unnamed = records.flatMap(({ volume, nodeId }) =>
    nodeId === request.nodeId || request.volumes.includes(volume) ? [] : volume,
  );
  if (unnamed.length > 0) {
    const command = commandLine(argv`swarmctl data assign ${[...request.volumes, ...unnamed]} --node ${to}`);
    throw refusal(`tasks mount ${unnamed.join(' and ')} too, so name them all: ${command}`);
  }
  for (const task of tasksTiedTo(tx, request.volumes))
    if (task.nodeId !== request.nodeId && !waitsForVolume(tx, task)) checkNoJob(task);
}

/**
 * Refuses if a running container of a task uses the volume, although the store has no such task on this node. That
 * happens after a machine has rejoined under a new node id, or after the swarm was restored from a backup. The machine
 * may then still run its earlier tasks, and nothing would stop them.
 */
export function checkNoStrayTask(
  tx: ReadTransaction,
  { volume, nodeId }: Pick<DataRecord, 'volume' | 'nodeId'>,
  { users }: VolumeReport,
): void {
  const isOwn = (name: string): boolean => tx.get('task', taskIdIn(name))?.nodeId === nodeId;
  const stray = users.find(({ name, isTask, isRunning }) => isTask && isRunning && !isOwn(name));
  if (stray === undefined) return;
  throw refusal(
    `container ${stray.name} still uses volume ${volume} on ${nodeName(tx, nodeId)}, and is no task of that node: ` +
      'stop it there with docker stop, or two tasks would share the files',
  );
}

/**
 * Checks `swarmctl data forget`, and returns what remains of the volume's record afterwards. Usually nothing remains:
 * the result is undefined, and the caller removes the record.
 *
 * The record remains if a service still mounts the volume, but no longer uses the database in it. The result is then
 * the record without its list of mounts (`uses`), which ends the warning about the unused database.
 * @throws if a service still needs the volume, or if a move or a restore of it is unfinished.
 */
export function recordAfterForgetting(tx: ReadTransaction, volume: string): DataRecord | undefined {
  const record = requiredRecord(tx, volume);
  if (moveTarget(record) !== '' || record.restoreId !== '') throw beingChangedError(record);
  const keepingService = record.keptFor && servicesOf(tx, [volume]).find(({ spec }) => keepsImageVolumes(spec));
  if (keepingService !== undefined) {
    throw refusal(
      `service ${nameOf(keepingService)} keeps volume ${volume}: first remove it, or give it the label ${DATA_KEEP_LABEL}=false`,
    );
  }
  const stayingService = servicesOf(tx, [volume]).find(
    (service) => needsRecords(tx, service) && asksForRecord(service, volume) && needs(tx, service, volume),
  );
  if (stayingService !== undefined) {
    if (withUses(tx, record, volumeUsers(tx)).isLeft) return { ...record, uses: [], isLeft: false };
    const other = staysWithData(stayingService.spec)
      ? `its label ${DATA_LABEL}`
      : `give it the label ${DATA_KEEP_LABEL}=false`;
    throw refusal(`service ${nameOf(stayingService)} stays with volume ${volume}: first remove it, or ${other}`);
  }
  const waiting = record.arriving ? record.unsettledNodeIds : nodesWithLeftovers(record);
  const nodeId = waiting.find((id) => tx.get('node', id) !== undefined);
  if (nodeId === undefined) return undefined;
  throw refusal(
    `${nodeName(tx, nodeId)} has yet to clean up after a move of ${volume}: bring it back, or remove the node`,
  );
}

/**
 * Refuses a move if the source lacks the volume, if the volume has a driver or options on either node, or if a
 * container is in the way on either node.
 */
export function checkSourceAndTarget(volume: string, from: NodeReport, to: NodeReport): void {
  const assign = commandLine(argv`swarmctl data assign ${volume} --node ${to.name}`);
  if (!from.state.exists)
    throw refusal(`${from.name} has no volume ${volume}, so there is nothing to copy: use ${assign}`);
  const withOptions = [from, to].find(({ state }) => state.exists && !state.isPlain);
  if (withOptions !== undefined) {
    throw refusal(
      `volume ${volume} has a driver or options on ${withOptions.name}: copy its files yourself, then use ${assign}`,
    );
  }
  const writer = from.state.users.find(({ isTask, isRunning }) => isRunning && !isTask);
  if (writer !== undefined)
    throw refusal(`container ${writer.name} uses volume ${volume} on ${from.name}: stop it first`);
  const holder = to.state.users.find(({ isTask, isRunning }) => isRunning || !isTask);
  if (holder !== undefined)
    throw refusal(`container ${holder.name} mounts volume ${volume} on ${to.name}: remove it first`);
}

/** Refuses to replace a volume on the target, unless the user has named it and given `--replace`. */
export function checkReplacement(
  { volumes, replace }: Pick<MoveDataRequest, 'volumes' | 'replace'>,
  existing: readonly string[],
  to: string,
): void {
  if (existing.every((volume) => replace && volumes.includes(volume))) return;
  throw new SwarmError(
    Code.ALREADY_EXISTS,
    `${to} has ${existing.join(' and ')} already. To put the current files in their place: ` +
      commandLine(moveCommand(volumes, to, existing)),
  );
}

/** Why the services that would move with the volumes could not run on the node. */
export function obstaclesOn(
  tx: ReadTransaction,
  nodeId: string,
  volumes: readonly string[],
  { obstacleOn }: Pick<DataDeps, 'obstacleOn'>,
): readonly string[] {
  const found = tasksKeptOff(tx, { volumes, nodeId }, obstacleOn)
    .filter(({ task }) => task.slot !== 0n)
    .map(({ task, obstacle }) => `service ${serviceNameOf(task)} cannot run there: ${obstacle}`);
  return [...new Set(found)];
}

export function nodeName(tx: ReadTransaction, nodeId: string): string {
  return tx.get('node', nodeId)?.description?.hostname || nodeId;
}

export function changedMeanwhile(): SwarmError {
  return new SwarmError(Code.ABORTED, 'the volumes or their services have changed meanwhile: try again');
}

function beingMovedError(volume: string): SwarmError {
  return refusal(`volume ${volume} is being moved: wait until that has ended (swarmctl data ls)`);
}

/** Makes the error that refuses a command because the volume is being moved or restored. */
export function beingChangedError({ volume, restoreId }: DataRecord): SwarmError {
  return restoreId === '' ? beingMovedError(volume) : beingRestoredError(volume);
}

/** Makes the error that refuses a command because the volume is being restored. */
export function beingRestoredError(volume: string): SwarmError {
  const cancel = commandLine(argv`swarmctl data restore ${volume} --cancel`);
  return refusal(`volume ${volume} is being restored: wait until that has ended, or run ${cancel}`);
}

/** Checks the names of the volumes, and that the node exists and is not down. Returns the name of the node. */
function checkRequest(tx: ReadTransaction, { volumes, nodeId }: VolumeRequest): string {
  if (volumes.length === 0 || volumes.length > VOLUMES_MAX) {
    throw invalid(`volumes: name 1 to ${VOLUMES_MAX}`);
  }
  const wrong = volumes.find((volume) => !isVolumeName(volume));
  if (wrong !== undefined) {
    throw invalid(`volume ${JSON.stringify(wrong)}: must be a name such as shop_pg, not a path`);
  }
  const trouble = nodeTrouble(tx.get('node', nodeId));
  if (trouble === 'removed') throw new SwarmError(Code.NOT_FOUND, `node ${nodeId} not found`);
  if (trouble === 'down') throw refusal(`node ${nodeName(tx, nodeId)} is down: bring it back, or choose another`);
  return nodeName(tx, nodeId);
}

function requiredRecord(tx: ReadTransaction, volume: string): DataRecord {
  const record = dataRecord(tx, volume);
  if (record !== undefined) return record;
  const user = servicesOf(tx, [volume]).find(({ spec }) => !staysWithData(spec));
  const similar = dataRecords(tx).find((each) => each.volume.toLowerCase().endsWith(volume.toLowerCase()));
  const hint = similar === undefined ? 'swarmctl data ls lists the known ones' : `did you mean ${similar.volume}?`;
  const remedy = user === undefined ? hint : `give service ${nameOf(user)} the label ${DATA_LABEL}=stay`;
  throw new SwarmError(Code.NOT_FOUND, `the swarm does not know the node of volume ${volume}: ${remedy}`);
}

/**
 * The volumes that a move has to copy: the given ones, and those that are mounted together with them. A tmpfs or a
 * volume that is bound to a host directory is left out unless it is given, because `DataKeeper` reassigns it without a
 * copy.
 */
export function whatMovesWith(tx: ReadTransaction, volumes: readonly string[]): readonly string[] {
  return withCompanions(tx, volumes).filter((volume) => volumes.includes(volume) || !movesWithoutCopy(tx, volume));
}

/**
 * The given volumes and their companions, which are the volumes that must be on the same node as they are. That
 * includes the companions of companions.
 * @param ties with `tasks`, companions are volumes that one task mounts together. With `groups`, they are also the
 * volumes of services that the label `com.swarmkit.group` keeps on one node.
 */
export function withCompanions(
  tx: ReadTransaction,
  volumes: readonly string[],
  ties: 'tasks' | 'groups' = 'groups',
): readonly string[] {
  const group = new Set(volumes);
  const recorded = dataRecords(tx).map(({ volume }) => volume);
  for (const volume of group) {
    // Only tasks on a node count, because a task that has yet to get a node may mount volumes that do not exist.
    const ofTasks = liveTasksOf(tx, [volume]).filter(isRunnable).filter(isOnNode).flatMap(localVolumesOf);
    const users = servicesOf(tx, [volume]);
    const ofServices = users.flatMap((service) => companionsIn(service, volume, recorded));
    const ofGroups = servicesGroupedWith(tx, ties === 'groups' ? users : [])
      .flatMap(volumePatterns)
      .filter((other) => recorded.includes(other));
    for (const other of [...ofTasks, ...ofServices, ...ofGroups]) {
      if (!group.has(other) && !isOnEachNode(tx, other)) group.add(other);
    }
  }
  return [...group];
}

function companionsIn(service: Service, volume: string, recorded: readonly string[]): readonly string[] {
  const patterns = volumePatterns(service);
  const slot = patterns.map((pattern) => slotOfVolume(pattern, volume)).find((found) => found !== undefined);
  const names = patterns.flatMap((pattern) => {
    if (!isPerSlot(pattern)) return pattern;
    if (typeof slot === 'bigint') return volumeInSlot(pattern, slot);
    return recorded.filter((other) => slotOfVolume(pattern, other) !== undefined);
  });
  // For a service with the label `com.swarmkit.data=stay`, every volume that was ever used has a record. So a name
  // without a record has no files, and is left out.
  return staysWithData(service.spec) ? names.filter((name) => recorded.includes(name)) : names;
}

/**
 * Whether the service still needs the volume. It does not need the volume of a replica that scaling down has removed.
 */
function needs(tx: ReadTransaction, service: Service, volume: string): boolean {
  return volumePatterns(service).includes(volume) || liveTasksOf(tx, [volume]).length > 0;
}

function checkSource(tx: ReadTransaction, record: DataRecord, to: string): void {
  const node = tx.get('node', record.nodeId);
  const trouble = nodeTrouble(node);
  if (trouble !== 'down' && trouble !== 'removed') return;
  const remedy =
    membersTiedTo(tx, [record.volume]).length > 0
      ? 'To replace its member, see swarmctl cluster doctor'
      : `To continue with what ${to} has: ${commandLine(argv`swarmctl data assign ${record.volume} --node ${to}`)}`;
  throw refusal(
    `volume ${record.volume} is on ${homeName(record, node)}, which is ${trouble}, so it cannot be copied. ${remedy}`,
  );
}

function checkUser(tx: ReadTransaction, task: Task, { volume, nodeId }: DataRecord): void {
  checkNoJob(task);
  if (!isOnNode(task) || task.nodeId === nodeId) return;
  throw refusal(
    `service ${serviceNameOf(task)} uses a volume ${volume} on ${nodeName(tx, task.nodeId)}, not that on ` +
      `${nodeName(tx, nodeId)}: first say which one counts, with ${commandLine(argv`swarmctl data assign ${volume} --node NODE`)}`,
  );
}

/** The name of a job, such as a backup, that has to end before the tasks of the volumes may stop. */
export function jobUsing(tx: ReadTransaction, volumes: readonly string[]): string | undefined {
  const task = tasksTiedTo(tx, volumes).find(isRunningJob);
  return task && serviceNameOf(task);
}

function isRunningJob(task: Task): boolean {
  return task.jobIteration !== undefined && isOnNode(task) && task.desiredState === TaskState.COMPLETE;
}

/** No task starts on a volume that is missing, recreated or outdated, so waiting for its end would be in vain. */
function waitsForVolume(tx: ReadTransaction, task: Task): boolean {
  return taskState(task) < TaskState.RUNNING && dataOfTask(tx, task).some((record) => checkOf(record)?.trouble);
}

function checkNoJob(task: Task): void {
  if (!isRunningJob(task)) return;
  throw refusal(`job ${serviceNameOf(task)} is at work on the volume: wait until it has ended, or remove it`);
}
