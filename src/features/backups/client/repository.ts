// Finds backup jobs and the services that mount a volume, and builds the task for a repository given by flags.
import {
  create,
  nameOf,
  TaskSpecSchema,
  type Mount,
  type Secret,
  type Service,
  type TaskSpec,
} from '../../../api/index.js';
import type { Connection } from '../../connection.js';
import { DATA_KIND, dataRecordIn, mountsVolume } from '../../data/model/index.js';
import { backedUpBy, BACKUP_OF_LABEL, RESTIC_IMAGE, SECRET_FILE, volumeMountsOf } from '../model/index.js';

/** How to reach a repository, as given by flags such as `--secret` instead of by a backup job. */
export interface RepositorySettings {
  readonly secret: Secret;
  readonly image: string | undefined;
  readonly networkId: string | undefined;
  readonly mounts: readonly Mount[];
}

/** All backup jobs of the swarm. */
export async function backupJobs({ control, call }: Connection): Promise<readonly Service[]> {
  const { services } = await control.listServices({ filters: { labels: { [BACKUP_OF_LABEL]: '' } } }, call);
  return services.filter((service) => backedUpBy(service) !== undefined);
}

/** A task spec with access to the repository that the flags name. */
export function taskFrom({ secret, image = RESTIC_IMAGE, networkId, mounts }: RepositorySettings): TaskSpec {
  const target = { case: 'file', value: { name: SECRET_FILE, uid: '0', gid: '0', mode: 0o444 } } as const;
  const secrets = [{ secretId: secret.id, secretName: nameOf(secret), target }];
  return create(TaskSpecSchema, {
    runtime: { case: 'container', value: { image, secrets, mounts: [...mounts] } },
    networks: networkId === undefined ? [] : [{ target: networkId }],
  });
}

/** The services that mount a volume, and whether the swarm has a record of it. */
export async function usesOf(
  { control, call }: Connection,
  volume: string,
): Promise<{ readonly users: readonly Service[]; readonly isRecorded: boolean }> {
  const [{ services }, { resources }] = await Promise.all([
    control.listServices({}, call),
    control.listResources({ filters: { kind: DATA_KIND } }, call),
  ]);
  return {
    users: services.filter((service) => mountsVolume(service, volume) || mountOf(service, volume) !== undefined),
    isRecorded: resources.some((resource) => dataRecordIn(resource).volume === volume),
  };
}

/** The service's mount of the volume with exactly this name. */
export function mountOf({ spec }: Service, volume: string): Mount | undefined {
  return volumeMountsOf(spec?.task).find(({ source }) => source === volume);
}
