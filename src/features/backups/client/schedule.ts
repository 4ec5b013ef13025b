import {
  containerOfSpec,
  create,
  Mount_Type,
  MountSchema,
  NAMESPACE_LABEL,
  onLatest,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSpecSchema,
  type Mount,
  type Service,
  type ServiceSpec,
} from '../../../api/index.js';
import { Code, SwarmError, refusal } from '../../../base/index.js';
import { NAME_LENGTH_MAX, scheduleProblem } from '../../automation/manager/index.js';
import { volumeMountsOf } from '../model/index.js';
import {
  DATA_KIND,
  DATA_LABEL,
  dataRecordIn,
  isVolumeName,
  localVolumeSources,
  mountsVolume,
} from '../../data/model/index.js';
import { resolveService } from '../../../cli/swarmctl/resolve.js';
import type { Session } from '../../../cli/swarmctl/session.js';
import { UsageError } from '../../../cli/swarmctl/usage-error.js';
import {
  jobEnvironment,
  jobLabels,
  KEEP_DEFAULT,
  KEEP_RULE,
  keepFlags,
  RETRY,
  seriesOf,
  serviceNameFor,
  type Series,
} from './job.js';
import { taskFrom, withContainer, type RepositoryFlags } from './repository.js';
import { ENTRYPOINT } from './script.js';

/** Stands for the stack in the snapshots of a volume that has none. */
const NO_STACK = 'swarm';

export interface ScheduleFlags extends RepositoryFlags {
  readonly schedule?: string;
  readonly keep?: string;
  readonly allowChanges?: boolean;
}

interface Found {
  /** Has the driver and options that the volume's services give it. */
  readonly mount: Mount;
  readonly series: Series;
}

/** Creates or replaces a job that belongs to no stack, so that no deployment prunes it. Returns its name. */
export async function scheduleBackups(
  session: Session,
  volume: string,
  flags: ScheduleFlags,
  old: Service | undefined,
): Promise<string> {
  const { control, call } = session;
  const stack = old?.spec?.annotations?.labels[NAMESPACE_LABEL];
  if (stack !== undefined) {
    throw refusal(`stack ${stack} backs up ${volume} already: change its file, and deploy`);
  }
  const name =
    old?.spec?.annotations?.name ?? serviceNameFor(volume.slice(0, NAME_LENGTH_MAX - '-backup'.length), 'backup');
  const spec = await specOf(session, { name, volume }, flags);
  if (old === undefined) await control.createService({ spec }, call);
  else {
    await onLatest(
      () => resolveService(session, old.id),
      ({ id, meta }) => control.updateService({ serviceId: id, serviceVersion: meta?.version, spec }, call),
    );
  }
  await session.note(
    `job ${name} backs up ${volume} at ${flags.schedule} (UTC); swarmctl service rm ${name} ends that`,
  );
  return name;
}

async function specOf(
  session: Session,
  { name, volume }: { readonly name: string; readonly volume: string },
  flags: ScheduleFlags,
): Promise<ServiceSpec> {
  const { schedule = '' } = flags;
  const problem = scheduleProblem(schedule);
  if (problem !== undefined) throw new UsageError(`--schedule: ${problem}: write a schedule such as '0 3 * * *'`);
  const keep = keepFlags(flags.keep ?? KEEP_DEFAULT);
  if (keep === undefined) throw new UsageError(`--keep: ${KEEP_RULE}`);
  if (flags.secret === undefined)
    throw new UsageError('--secret: name the secret with RESTIC_REPOSITORY and RESTIC_PASSWORD');
  const { mount, series } = await findVolume(session, volume);
  const settings = { ...series, volume, schedule, keep, allowsChanges: flags.allowChanges === true, turn: 0 };
  const base = await taskFrom(session, flags);
  const task = withContainer(base, {
    command: ENTRYPOINT,
    args: ['backup'],
    env: Object.entries(jobEnvironment(settings)).map((entry) => entry.join('=')),
    mounts: [
      ...(containerOfSpec(base)?.mounts ?? []),
      { ...mount, source: volume, target: series.path, readonly: true },
    ],
  });
  const restart = create(RestartPolicySchema, {
    condition: RestartPolicy_RestartCondition.ON_FAILURE,
    maxAttempts: BigInt(RETRY.attempts),
    delay: { seconds: BigInt(RETRY.delaySeconds) },
  });
  const stays = localVolumeSources(task).length > 0 && { [DATA_LABEL]: 'stay' };
  return create(ServiceSpecSchema, {
    annotations: { name, labels: { ...jobLabels(settings), ...stays } },
    mode: { case: 'replicated', value: { replicas: 0n } },
    task: { ...task, restart },
  });
}

/** Refuses a volume whose node is unknown: the job would choose one, and every other task would have to follow. */
async function findVolume({ control, call }: Session, volume: string): Promise<Found> {
  if (!isVolumeName(volume)) throw new UsageError(`volume ${volume}: must be a name such as shop_uploads, not a path`);
  const [{ services }, { resources }] = await Promise.all([
    control.listServices({}, call),
    control.listResources({ filters: { kind: DATA_KIND } }, call),
  ]);
  const mountIn = ({ spec }: Service): Mount | undefined =>
    volumeMountsOf(spec?.task).find(({ source }) => source === volume);
  const users = services.filter((service) => mountsVolume(service, volume) || mountIn(service) !== undefined);
  const local = users.filter((service) => mountsVolume(service, volume));
  const global = local.find(({ spec }) => spec?.mode.case?.startsWith('global'));
  if (global !== undefined) {
    const text = `service ${global.spec?.annotations?.name} has another volume ${volume} on each node, and a job backs up one`;
    throw refusal(`${text}: use a replicated service`);
  }
  const serviceIds = local.map(({ id }) => id);
  const { tasks } =
    serviceIds.length === 0 ? { tasks: [] } : await control.listTasks({ filters: { serviceIds } }, call);
  const isRecorded = resources.some((resource) => dataRecordIn(resource).volume === volume);
  if (!isRecorded && users.length === local.length && tasks.every(({ nodeId }) => nodeId === '')) {
    const remedy = `check its name, start its service, or run swarmctl data assign ${volume} --node NODE`;
    throw new SwarmError(Code.NOT_FOUND, `the swarm does not know the node of volume ${volume}: ${remedy}`);
  }
  const stack = users
    .map(({ spec }) => spec?.annotations?.labels[NAMESPACE_LABEL])
    .find((name) => name !== undefined && volume.startsWith(`${name}_`));
  const [given] = users.flatMap((service) => mountIn(service)?.volumeOptions ?? []);
  return {
    // Without a subpath, so that the job sees the whole volume.
    mount: create(MountSchema, { type: Mount_Type.VOLUME, ...(given && { volumeOptions: { ...given, subpath: '' } }) }),
    series: stack === undefined ? seriesOf(NO_STACK, volume) : seriesOf(stack, volume.slice(stack.length + 1)),
  };
}
