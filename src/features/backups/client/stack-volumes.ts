// The volumes that `--stack` and `--all` stand for.
import { nameOf, stackOf, type DataVolume, type Service, type Task } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { isDeclared } from '../../../specs/job-kinds.js';
import type { Connection } from '../../connection.js';
import { listVolumes } from '../../data/client/volumes.js';
import { isPerSlot, mountsVolume, volumePattern, volumePatterns, volumesOfPattern } from '../../data/model/index.js';
import { backedUpBy, BACKUP_LABEL, volumeMountsOf } from '../model/index.js';
import { mountOf } from './repository.js';

/**
 * Lists the stack's volumes. `covered` are those that have a backup job, whether or not that job belongs to the stack.
 * `uncovered` are the writable volumes that have none.
 */
export async function backupsOfStack(
  { control, call }: Connection,
  stack: string,
): Promise<{ readonly covered: readonly string[]; readonly uncovered: readonly string[] }> {
  const { services } = await control.listServices({}, call);
  const own = services.filter((service) => isDeclared(service) && stackOf(service.spec) === stack);
  if (own.length === 0) throw new SwarmError(Code.NOT_FOUND, `there is no stack ${stack}: see swarmctl stack ls`);
  const isMounted = (volume: string): boolean =>
    own.some((service) => mountsVolume(service, volume) || mountOf(service, volume) !== undefined);
  const covered = sorted(services.flatMap((job) => backedUpBy(job) ?? []).filter(isMounted));
  if (covered.length === 0) {
    const remedy = `give its volumes the label ${BACKUP_LABEL}: "0 3 * * *", and deploy`;
    throw new SwarmError(Code.NOT_FOUND, `no volume of stack ${stack} has a backup job: ${remedy}`);
  }
  const serviceIds = own.flatMap((service) => (volumePatterns(service).some(isPerSlot) ? service.id : []));
  const { tasks } =
    serviceIds.length === 0 ? { tasks: [] } : await control.listTasks({ filters: { serviceIds } }, call);
  const written = own.flatMap((service) => writtenVolumes(service, tasks));
  return { covered, uncovered: sorted(written.filter((volume) => !covered.includes(volume))) };
}

/**
 * For `--all`: the stacks that mount volumes of which the swarm has a record, and as `others` the volumes that only
 * services outside all stacks mount.
 */
export async function stacksWithVolumes(
  connection: Connection,
): Promise<{ readonly stacks: readonly string[]; readonly others: readonly DataVolume[] }> {
  // Sizes are not needed here, so the nodes are not asked to measure the volumes.
  const volumes = await listVolumes(connection, false);
  const { services } = await connection.control.listServices({}, connection.call);
  const stacks = new Map(services.map((service) => [nameOf(service), stackOf(service.spec)]));
  const stacksOf = (volume: DataVolume) => volume.services.flatMap((name) => stacks.get(name) ?? []);
  return {
    stacks: sorted(volumes.flatMap(stacksOf)),
    others: volumes.filter((volume) => volume.services.length > 0 && stacksOf(volume).length === 0),
  };
}

function writtenVolumes(service: Service, tasks: readonly Task[]): readonly string[] {
  const { id, spec } = service;
  if (backedUpBy(service) !== undefined) return [];
  const own = tasks.filter(({ serviceId }) => serviceId === id);
  return volumeMountsOf(spec?.task).flatMap(({ source, readonly }) => {
    const pattern = readonly ? undefined : volumePattern(source, id, spec?.annotations);
    return pattern === undefined ? [] : volumesOfPattern(pattern, service, own);
  });
}

function sorted(names: readonly string[]): readonly string[] {
  return [...new Set(names)].sort();
}
