// Lists snapshots and restores a copy of a volume under a stock leader. Such a leader lacks the RPC service
// `Restores`, so the client runs the jobs itself.
import {
  create,
  isComplete,
  LogStream,
  Mount_Type,
  MountSchema,
  nameOf,
  nodeName,
  type Node,
  type Task,
  type TaskSpec,
} from '../../../api/index.js';
import { argv, Code, commandLine, errorText, isSwarmError, refusal, SwarmError } from '../../../base/index.js';
import { awaitTask, withJob, type JobEvent } from '../../jobs/client/job.js';
import { withRetries, readCluster, type Connection, type Report } from '../../connection.js';
import { nodeTrouble } from '../../data/model/index.js';
import { logOf, singleRunOn } from '../../jobs/model/single-run.js';
import {
  chooseSnapshot,
  hasOwnRepository,
  jobFor,
  lineageIn,
  noRepository,
  ownRepository,
  parseSnapshots,
  serviceNameFor,
  settingsOf,
  type ChosenSnapshot,
  type Snapshot,
  type SnapshotSelector,
} from '../model/index.js';
import { halfFilled, mayHaveWritten } from '../model/reading-jobs.js';
import { resticTask } from '../model/restic-task.js';
import { explainFailure, type ScriptEvent } from './backup.js';
import { backupJobs, usesOf } from './repository.js';

/** How many characters of a volume's name go into the name of its job. A service's name has at most 63. */
const NAME_PART_MAX = 48;

/** What is reported while a copy of a volume is restored. */
export type CopyEvent =
  | ScriptEvent
  | ({ readonly kind: 'restoring' } & ChosenSnapshot)
  | { readonly kind: 'interrupted'; readonly warning: string };

interface Reading {
  /** The volume whose snapshots are wanted. Empty for the whole repository. */
  readonly volume: string;
  readonly nodeId: string;
  readonly repository: TaskSpec | undefined;
}

/** A request to restore a snapshot into a new volume named `copy`, on the given node. */
export interface CopyRequest extends Omit<Reading, 'nodeId'>, Pick<SnapshotSelector, 'id' | 'from'> {
  readonly copy: string;
  readonly node: Node;
}

/** Lists all snapshots of the repository. Also returns the series and lineage that tell which are the volume's own. */
export async function readRepository(
  connection: Connection,
  { volume, nodeId, repository: given }: Reading,
  report: Report<ScriptEvent>,
): Promise<
  Pick<SnapshotSelector, 'series' | 'lineage'> & { readonly all: readonly Snapshot[]; readonly task: TaskSpec }
> {
  const jobs = await backupJobs(connection);
  const job = jobFor(jobs, volume);
  const series = job && settingsOf(job);
  const task = given ?? (job && series && hasOwnRepository(job.spec) ? ownRepository(job) : undefined);
  if (task === undefined) throw noRepository(volume, jobs);
  const name = `swarmctl-snapshots-${Math.floor(connection.clock.nowMs())}`;
  const listing = { name, task: resticTask({ task }, { kind: 'snapshots' }), nodeId };
  const all = await run(connection, listing, report, async (ended) => {
    const { logs, signal } = connection;
    if (isComplete(ended)) return parseSnapshots(await logOf(logs, ended.id, LogStream.STDOUT, signal));
    throw new SwarmError(Code.ABORTED, `cannot read the snapshots: ${await explainFailure(connection, ended, report)}`);
  });
  const { resources } = await connection.control.listResources({}, connection.call);
  return { all, task, series, lineage: lineageIn([await readCluster(connection)], resources) };
}

/** Fills a new volume with the files of a snapshot and verifies them. Only then is the volume recorded in the swarm. */
export async function restoreCopy(
  connection: Connection,
  request: CopyRequest,
  report: Report<CopyEvent>,
): Promise<void> {
  const { copy, node } = request;
  await checkCopy(connection, request);
  const { all, task: repository, ...own } = await readRepository(connection, { ...request, nodeId: node.id }, report);
  const newest = chooseSnapshot(all, { ...request, ...own });
  const chosen = newest.alternative?.kind === 'files' ? { ...newest, snapshot: newest.alternative } : newest;
  if (chosen.snapshot.kind !== 'files')
    throw refusal('the leader cannot load the dump of a database: upgrade the managers');
  await report({ kind: 'restoring', ...chosen });
  const mount = create(MountSchema, { type: Mount_Type.VOLUME, source: copy });
  const task = resticTask({ task: repository }, { kind: 'fill', snapshot: chosen.snapshot, mount });
  const name = serviceNameFor(copy.slice(0, NAME_PART_MAX), 'restore');
  const warning = halfFilled(copy, nodeName(node));
  let isFilled = false;
  try {
    await run(connection, { name, task, nodeId: node.id }, report, async (ended) => {
      isFilled = isComplete(ended);
      if (isFilled) return assign(connection, request);
      const reason = await explainFailure(connection, ended, report);
      throw new SwarmError(
        Code.ABORTED,
        `cannot restore ${copy}: ${reason}${mayHaveWritten(ended) ? `; ${warning}` : ''}`,
      );
    });
  } catch (error) {
    if (connection.signal.aborted && !isFilled) await report({ kind: 'interrupted', warning });
    throw error;
  }
}

/** Runs a job once, and removes it after `use` has seen its task, which has ended or will never start. */
function run<T>(
  connection: Connection,
  { name, task, nodeId }: { readonly name: string; readonly task: TaskSpec; readonly nodeId: string },
  report: Report<JobEvent>,
  use: (task: Task) => Promise<T>,
): Promise<T> {
  const spec = singleRunOn(name, task, nodeId);
  return withJob(connection, spec, report, async (id) => use(await awaitTask(connection, id))).catch(forAdmins);
}

/** Rewords a PermissionDenied error. The manager's message is about the helper job, and would mislead the user. */
function forAdmins(error: unknown): never {
  if (!isSwarmError(error, Code.PERMISSION_DENIED)) throw error;
  const text = 'reading or restoring backups needs the role admin: let an admin run this command';
  throw new SwarmError(Code.PERMISSION_DENIED, text, { cause: error });
}

async function checkCopy(connection: Connection, { copy, node }: CopyRequest): Promise<void> {
  const trouble = nodeTrouble(node);
  if (trouble !== undefined) throw refusal(`node ${nodeName(node)} is ${trouble}: choose another with --to`);
  const { users, isRecorded } = await usesOf(connection, copy);
  if (users[0] === undefined && !isRecorded) return;
  const fact = users[0] ? `service ${nameOf(users[0])} mounts ${copy}` : `the swarm has a volume ${copy}`;
  throw new SwarmError(Code.ALREADY_EXISTS, `${fact}, and --as never overwrites: choose another name`);
}

async function assign(connection: Connection, { volume, copy, node }: CopyRequest): Promise<void> {
  const request = { volumes: [copy], nodeId: node.id, restoredFrom: volume };
  try {
    await withRetries(connection, () => connection.data.assignData(request, connection.stream));
  } catch (cause) {
    const remedy = `before you deploy, run ${commandLine(argv`swarmctl data assign ${copy} --node ${nodeName(node)}`)}`;
    const text = `${copy} is restored, but the swarm has not recorded it (${errorText(cause)}): ${remedy}`;
    throw new SwarmError(Code.ABORTED, text, { cause });
  }
}
