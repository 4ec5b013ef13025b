import { nameOf, Rivalry, type DataRecord } from '../../../api/index.js';
import { remedy } from '../../../base/index.js';
import { pinOf } from '../../../specs/data-pin.js';
import type { WrittenMount } from './database-mounts.js';
import { databaseOf } from './databases.js';
import { localVolumeSources, staysWithData, withServiceValues } from './local-volumes.js';
import { filesText, secondServerRemedy, TWO_SERVERS, unlessNoServer } from './server-texts.js';
import { isExcused, rivalryOf, serviceAsWriter, writesTo, type DeclaredService, type Surroundings } from './servers.js';

export interface ForeseenSwarm extends Surroundings {
  readonly recordOf: (volume: string) => DataRecord | undefined;
  /** How to let a renamed service take the place of the old one. */
  readonly handOver?: (old: DeclaredService) => string | undefined;
}

/**
 * Why a node would keep a task of this service waiting forever; undefined if the specs do not show that it would.
 * @param before the service as it is stored. One that has served the files so far is not the second server.
 */
export function foreseenSecondServer(
  service: DeclaredService,
  before: DeclaredService | undefined,
  swarm: ForeseenSwarm,
): string | undefined {
  if (replicasOf(service) === 0n) return undefined;
  const writer = serviceAsWriter(service);
  for (const mount of writer.mounts.filter((one) => isOneLocalVolume(service, one))) {
    const record = swarm.recordOf(mount.source);
    const database = mount.database ?? (record && databaseOf(record));
    if (database === undefined) continue;
    const files = filesText({ ...mount, database: database.name });
    const rivalryWith = (other: DeclaredService): Rivalry => {
      // Otherwise each node has a volume of its own, and the tasks may never meet.
      const isOnOneNode = record !== undefined || [service, other].some(isBoundToNode);
      const rival = serviceAsWriter(other);
      const rivalry = isOnOneNode && writesTo(rival, mount) ? rivalryOf(writer, rival, database) : Rivalry.NONE;
      return rivalry === Rivalry.NONE || isExcused([service, other], rivalry, mount, swarm) ? Rivalry.NONE : rivalry;
    };
    const own = replicasOf(service) > 1n ? rivalryWith(service) : Rivalry.NONE;
    if (own !== Rivalry.NONE) {
      const { action } = remedy('keep one replica', unlessNoServer(service, own));
      return `${replicasOf(service)} replicas of ${nameOf(service)} would serve ${files}, and ${TWO_SERVERS}: ${action}`;
    }
    const wasThere = before !== undefined && replicasOf(before) > 0n && writesTo(serviceAsWriter(before), mount);
    const writers = record?.writerServiceIds ?? [];
    const comesFirst = ({ id }: DeclaredService): boolean =>
      !wasThere || (writers.includes(id) && !writers.includes(service.id));
    for (const other of swarm.services()) {
      if (other.id === service.id || replicasOf(other) === 0n || !comesFirst(other)) continue;
      const rivalry = rivalryWith(other);
      if (rivalry === Rivalry.NONE) continue;
      const { action } = secondServerRemedy(service, other, rivalry, swarm.handOver?.(other));
      return `${nameOf(service)} would serve ${files} beside ${nameOf(other)}, and ${TWO_SERVERS}: ${action}`;
    }
  }
  return undefined;
}

function isOneLocalVolume({ id, spec }: DeclaredService, { source, isVolume, directory }: WrittenMount): boolean {
  const sources = localVolumeSources(spec?.task).map((one) => withServiceValues(one, id, spec?.annotations));
  return isVolume && sources.includes(source) && !(source + directory).includes('{{');
}

function isBoundToNode({ spec }: DeclaredService): boolean {
  return staysWithData(spec) || pinOf(spec?.task) !== '';
}

function replicasOf({ spec }: DeclaredService): bigint {
  return spec?.mode.case === 'replicated' ? spec.mode.value.replicas : 0n;
}
