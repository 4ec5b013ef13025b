// A backup job that belongs to no stack, so that no deployment prunes it.
import {
  create,
  Mount_Type,
  MountSchema,
  RestartPolicy_RestartCondition,
  RestartPolicySchema,
  ServiceSpecSchema,
  TaskSpecSchema,
  type Mount,
  type ServiceSpec,
  type TaskSpec,
} from '../../../api/index.js';
import { DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { jobLabels, RESTIC_IMAGE, RETRY, type JobSettings } from './job-settings.js';
import { resticTask } from './restic-task.js';

/** The stack name that the snapshots of a volume get if it belongs to no stack. */
export const NO_STACK = 'swarm';

export interface StandaloneJob {
  readonly name: string;
  readonly settings: JobSettings;
  /** How a service mounts the volume. The job's mount gets the same driver and options. */
  readonly mount: Mount | undefined;
  /** The task with access to the job's own repository. Undefined for the swarm's repository. */
  readonly repository?: TaskSpec | undefined;
}

export function standaloneJob({ name, settings, mount, repository }: StandaloneJob): ServiceSpec {
  const base = repository ?? create(TaskSpecSchema, { runtime: { case: 'container', value: { image: RESTIC_IMAGE } } });
  const task = resticTask({ task: base }, { kind: 'backup', settings, mount: wholeVolume(mount) });
  const restart = create(RestartPolicySchema, {
    condition: RestartPolicy_RestartCondition.ON_FAILURE,
    maxAttempts: BigInt(RETRY.attempts),
    delay: { seconds: BigInt(RETRY.delaySeconds) },
  });
  return create(ServiceSpecSchema, {
    annotations: { name, labels: jobLabels(settings) },
    mode: { case: 'replicated', value: { replicas: 0n } },
    task: { ...task, restart },
  });
}

function wholeVolume(mount: Mount | undefined): Mount {
  const given = mount?.volumeOptions;
  // The leader takes a mount with this label for its own, and would remove it from the job.
  const { [DATA_KEEP_LABEL]: _kept, ...labels } = given?.labels ?? {};
  return create(MountSchema, {
    type: Mount_Type.VOLUME,
    ...(given && { volumeOptions: { ...given, labels, subpath: '' } }),
  });
}
