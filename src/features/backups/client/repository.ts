// Finds backup jobs and the users of a volume, and builds the task for a repository that flags name.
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

/** What reaches a repository without a backup job. */
export interface RepositorySettings {
  readonly secret: Secret;
  readonly image: string | undefined;
  readonly networkId: string | undefined;
  readonly mounts: readonly Mount[];
}

export async function backupJobs({ control, call }: Connection): Promise<readonly Service[]> {
  const { services } = await control.listServices({ filters: { labels: { [BACKUP_OF_LABEL]: '' } } }, call);
  return services.filter((service) => backedUpBy(service) !== undefined);
}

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

export function mountOf({ spec }: Service, volume: string): Mount | undefined {
  return volumeMountsOf(spec?.task).find(({ source }) => source === volume);
}
