// Builds the task of one run from a stored backup job. The leader does so for every run.
import {
  containerOfSpec,
  create,
  PlacementSchema,
  TaskSpecSchema,
  taskState,
  TaskState,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { localVolumesOf, localVolumeSources } from '../../data/model/index.js';
import { backedUpBy, volumeMountsOf } from './backup-job.js';
import { serverAccessOf, type JudgeEntry } from './job-author.js';
import { runsBackup, settingsOf } from './job-settings.js';
import { BACKUP_PIPE_LABEL } from './labels.js';
import { resticTask, withContainer } from './restic-task.js';
import { fingerprintOf } from './restore-method.js';
import { lineageOf } from './series.js';
import { leftOutWith, partnersOf } from './service-volumes.js';
import { hasOwnRepository, repositoryOfJob, usesSwarmKeys } from './swarm-repository.js';

/** The variables that the leader adds to those of a job. */
const ADDED_VARIABLE = /^BACKUP_(SWARM|KIND|DIRECTORY|PIPE|REFUSAL|AUTHOR|NO_PAUSE|NO_PRUNE|FINGERPRINT|LEFT_OUT)=/;

/**
 * The task for the next run of a cron job. A backup job gets the script of this release, whichever release has written
 * the job. Any other job keeps its own task.
 * @param judge checks whether the job's author may run a dump in the database's container.
 * @param prunes whether the run also frees the space of expired snapshots.
 */
export function taskOfRun(tx: ReadTransaction, job: Service, judge?: JudgeEntry, prunes = true): TaskSpec | undefined {
  const declared = job.spec?.task;
  const settings = backedUpBy(job) === undefined ? undefined : settingsOf(job);
  const mount = volumeMountsOf(declared).find(
    ({ source, target }) => source === settings?.volume && target === settings.path,
  );
  const repository = mount && repositoryOfJob(tx, job);
  if (declared === undefined || settings === undefined || mount === undefined || repository === undefined)
    return declared;
  const access = serverAccessOf(tx, settings.volume, job, judge);
  const swarm = lineageOf(tx).at(-1);
  const { restart, resources, placement = create(PlacementSchema) } = declared;
  const isLocal = localVolumeSources(declared).includes(settings.volume);
  const { server } = access;
  const tasks = server === undefined ? [] : tx.find('task', by.service(server.service.id));
  const serverTask = tasks.find(
    (candidate) =>
      taskState(candidate) === TaskState.RUNNING && (!isLocal || localVolumesOf(candidate).includes(settings.volume)),
  );
  // The database's fingerprint, a hash of its version, user, directory and accounts, comes from the spec of the running
  // task, because that task has written the database's files. The service's spec may be newer.
  const fingerprint = server && serverTask && fingerprintOf(server, serverTask.spec, tx.get('node', serverTask.nodeId));
  const services = tx.find('service', by.all());
  const others = { partners: partnersOf(services, settings.volume), leftOut: leftOutWith(services, settings.volume) };
  const task = resticTask(
    { task: { ...repository, restart, resources } },
    { kind: 'backup', settings, mount, swarm, isLocal, fingerprint, prunes, ...others, ...access },
  );
  // A dump must run on the database's node. A local volume already pins the run there; others need a constraint.
  const needsServerNode = Boolean(containerOfSpec(task)?.labels[BACKUP_PIPE_LABEL]) && !isLocal;
  const nodeId = needsServerNode ? serverTask?.nodeId : undefined;
  if (nodeId === undefined) return { ...task, placement: declared.placement };
  return { ...task, placement: { ...placement, constraints: [...placement.constraints, `node.id==${nodeId}`] } };
}

/**
 * The task of a job or of one of its runs, without what `taskOfRun` adds. The cron scheduler compares these results to
 * tell whether a run was started from the job's current spec.
 */
export function declaredPart({ spec }: Service): TaskSpec | undefined {
  const task = spec?.task;
  const container = containerOfSpec(task);
  if (task === undefined || container === undefined || !runsBackup(container)) return task;
  const env = container.env.filter((entry) => !ADDED_VARIABLE.test(entry)).sort();
  const constraints = task.placement?.constraints.filter((constraint) => !constraint.startsWith('node.id==')) ?? [];
  const placement = create(PlacementSchema, { constraints });
  if (hasOwnRepository(spec) && !usesSwarmKeys(task)) {
    const { [BACKUP_PIPE_LABEL]: _, ...labels } = container.labels;
    const mounts = container.mounts.toSorted((a, b) => (a.target < b.target ? -1 : 1));
    return withContainer({ ...task, placement }, { command: [], env, labels, mounts });
  }
  const value = { env: env.filter((entry) => entry.startsWith('BACKUP_')) };
  return create(TaskSpecSchema, { runtime: { case: 'container', value }, placement });
}
