import {
  containerOfSpec,
  create,
  isComplete,
  Mount_Type,
  MountSchema,
  TaskState,
  nodeName,
  taskState,
  type Node,
  type Task,
} from '../../../api/index.js';
import { Code, errorText, SwarmError, refusal } from '../../../base/index.js';
import { BACKUP_FAILURES, backupFailureOf, volumeMountsOf } from '../model/index.js';
import { DATA_KIND, dataRecordIn, isVolumeName, mountsVolume, nodeTrouble } from '../../data/model/index.js';
import { counted, humanSize } from '../../../cli/swarmctl/render/human.js';
import { patiently } from '../../connection.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { UsageError } from '../../../cli/swarmctl/usage-error.js';
import { serviceNameFor } from './job.js';
import { explainFailure, runOnce } from './run-script.js';
import { repositoryOf, withContainer, type Repository, type RepositoryFlags } from './repository.js';
import { RESTORE_ROOT } from './script.js';
import { chooseSnapshot, noSnapshots, readSnapshots, shortId, snapshotsOf, type Snapshot } from './snapshots.js';

/** Leaves room for the purpose in the 63 characters of a service's name. */
const NAME_PART_MAX = 48;

const CAUTIONS: Readonly<Record<Snapshot['state'], string | undefined>> = {
  complete: undefined,
  changing: 'files changed while this snapshot was taken, so some may be half written',
  unfinished: 'this snapshot is unfinished, so files may be missing or half written',
};

export interface Wish {
  readonly volume: string;
  /** The new volume. */
  readonly target: string;
  readonly node: Node;
  readonly snapshot: string | undefined;
}

/** Fills a new volume from a snapshot and verifies it. Only then does the swarm learn of that volume. */
export async function restore(session: Session, wish: Wish, flags: RepositoryFlags): Promise<void> {
  const { volume, target, node } = wish;
  const repository = await repositoryOf(session, volume, flags);
  await checkTarget(session, wish);
  const all = await readSnapshots(session, repository, node.id);
  const own = snapshotsOf(all, volume, repository.series);
  if (own.length === 0) throw new SwarmError(Code.NOT_FOUND, noSnapshots(volume, all));
  const snapshot = chooseSnapshot(own, volume, wish.snapshot);
  const size = `${counted(snapshot.files, 'file')}, ${humanSize(BigInt(snapshot.bytes))}`;
  await session.note(
    `restoring snapshot ${shortId(snapshot)} of ${snapshot.volume}, taken at ${snapshot.time}: ${size}`,
  );
  const caution = CAUTIONS[snapshot.state];
  if (caution !== undefined) await session.note(`warning: ${caution}`);
  if (wish.snapshot === undefined && snapshot !== own.at(-1))
    await session.note('note: later snapshots are unfinished');
  await fill(session, wish, repository, snapshot);
  await session.print(`${target} is on ${nodeName(node)}`);
  await session.note(`its files are verified; to use them, give the volume "name: ${target}" in its file, and deploy`);
}

async function checkTarget({ control, call }: Session, { target, node }: Wish): Promise<void> {
  if (!isVolumeName(target) || target.length < 2) {
    throw new UsageError(
      `--as ${target}: write a name of two or more letters, digits, _ . or -, such as shop_uploads2`,
    );
  }
  const trouble = nodeTrouble(node);
  if (trouble !== undefined) {
    throw refusal(`node ${nodeName(node)} is ${trouble}: choose another with --node`);
  }
  const [{ resources }, { services }] = await Promise.all([
    control.listResources({ filters: { kind: DATA_KIND } }, call),
    control.listServices({}, call),
  ]);
  const user = services.find(
    (service) =>
      mountsVolume(service, target) || volumeMountsOf(service.spec?.task).some(({ source }) => source === target),
  );
  if (user === undefined && !resources.some((resource) => dataRecordIn(resource).volume === target)) return;
  const fact =
    user === undefined
      ? `the swarm has a volume ${target}`
      : `service ${user.spec?.annotations?.name} mounts ${target}`;
  throw new SwarmError(Code.ALREADY_EXISTS, `${fact}, and a restore never overwrites: choose another name with --as`);
}

async function fill(session: Session, wish: Wish, repository: Repository, { id, path }: Snapshot): Promise<void> {
  const { target, node } = wish;
  const mount = create(MountSchema, { type: Mount_Type.VOLUME, source: target, target: RESTORE_ROOT + path });
  const task = withContainer(repository.task, { mounts: [...(containerOfSpec(repository.task)?.mounts ?? []), mount] });
  const name = serviceNameFor(target.slice(0, NAME_PART_MAX), 'restore');
  const halfFilled = `volume ${target} on ${nodeName(node)} may be half filled: do not use it, and remove it there with docker volume rm ${target}`;
  let isFilled = false;
  try {
    await runOnce(session, { name, task, args: ['restore', id, path], nodeId: node.id }, async (ended) => {
      isFilled = isComplete(ended);
      if (isFilled) return assign(session, wish);
      const reason = await explainFailure(session, ended);
      throw new SwarmError(
        Code.ABORTED,
        `cannot restore ${target}: ${reason}${mayHaveWritten(ended) ? `; ${halfFilled}` : ''}`,
      );
    });
  } catch (error) {
    if (session.signal.aborted && !isFilled) await session.note(`swarmctl: interrupted; ${halfFilled}`);
    throw error;
  }
}

/** The script checks everything else before it writes. */
function mayHaveWritten(task: Task): boolean {
  if (task.nodeId === '' || taskState(task) === TaskState.REJECTED) return false;
  return [undefined, BACKUP_FAILURES.notRestored].some((failure) => failure === backupFailureOf(task));
}

async function assign(session: Session, { volume, target, node }: Wish): Promise<void> {
  const request = { volumes: [target], nodeId: node.id, restoredFrom: volume };
  try {
    await patiently(session, () => session.data.assignData(request, session.stream));
  } catch (cause) {
    const remedy = `before you deploy, run swarmctl data assign ${target} --node ${nodeName(node)}`;
    throw new SwarmError(
      Code.ABORTED,
      `${target} is restored, but the swarm has not recorded it (${errorText(cause)}): ${remedy}`,
      { cause },
    );
  }
}
