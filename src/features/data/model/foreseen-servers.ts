import { nameOf, Rivalry, type DataRecord } from '../../../api/index.js';
import { remedy } from '../../../base/index.js';
import { pinOf } from '../../../specs/data-pin.js';
import type { WrittenMount } from './database-mounts.js';
import { databaseOf } from './databases.js';
import { cachedForSpec, localVolumeSources, staysWithData, withServiceValues } from './local-volumes.js';
import { filesText, secondServerRemedy, TWO_SERVERS, sharedLabelAdvice } from './server-texts.js';
import {
  mayShareFiles,
  rivalryOf,
  serviceAsWriter,
  writesTo,
  type DeclaredService,
  type SharingContext,
} from './servers.js';

/** What {@link foreseenSecondServer} needs to know about the swarm as it will be after a change. */
export interface ForeseenSwarm extends SharingContext {
  readonly recordOf: (volume: string) => DataRecord | undefined;
  /**
   * The second server may be only the service `old` under a new name. This returns the advice for that case, such as to
   * add `--prune`. It returns an empty text if `old` is still declared, and so was not renamed. If the result is
   * undefined, as for a change of single services, the advice is to remove `old`.
   */
  readonly handOver?: (old: DeclaredService) => string | undefined;
}

/**
 * Predicts from the specs that the service would be a second database server on files that already have a server, so
 * that its task would wait forever. Returns the explanation, or undefined if the specs show no such conflict.
 * @param before the service as it is stored. If it already writes to the files, it counts as their first server and is
 * not reported, unless the data record names the other service as their writer and not this one.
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
      // The tasks conflict only if a data record or a constraint ties them to one node. Otherwise each node has its own
      // volume, and the tasks may never meet.
      const isOnOneNode = record !== undefined || [service, other].some(isBoundToNode);
      const rival = serviceAsWriter(other);
      const rivalry = isOnOneNode && writesTo(rival, mount) ? rivalryOf(writer, rival, database) : Rivalry.NONE;
      const isHarmless = rivalry === Rivalry.NONE || mayShareFiles([service, other], rivalry, mount, swarm);
      return isHarmless ? Rivalry.NONE : rivalry;
    };
    const amongReplicas = replicasOf(service) > 1n ? rivalryWith(service) : Rivalry.NONE;
    if (amongReplicas !== Rivalry.NONE) {
      const { action } = remedy('keep one replica', sharedLabelAdvice(service, amongReplicas));
      return `${replicasOf(service)} replicas of ${nameOf(service)} would serve ${files}, and ${TWO_SERVERS}: ${action}`;
    }
    const wroteBefore = before !== undefined && replicasOf(before) > 0n && writesTo(serviceAsWriter(before), mount);
    const writers = record?.writerServiceIds ?? [];
    const hasPrecedence = ({ id }: DeclaredService): boolean =>
      !wroteBefore || (writers.includes(id) && !writers.includes(service.id));
    for (const other of swarm.services()) {
      if (other.id === service.id || replicasOf(other) === 0n || !hasPrecedence(other)) continue;
      const rivalry = rivalryWith(other);
      if (rivalry === Rivalry.NONE) continue;
      const { action } = secondServerRemedy(service, other, rivalry, swarm.handOver?.(other));
      return `${nameOf(service)} would serve ${files} beside ${nameOf(other)}, and ${TWO_SERVERS}: ${action}`;
    }
  }
  return undefined;
}

function isOneLocalVolume(service: DeclaredService, { source, isVolume, directory }: WrittenMount): boolean {
  return isVolume && expandedSources(service).has(source) && !(source + directory).includes('{{');
}

const expandedSources = cachedForSpec(
  ({ id, spec }) => new Set(localVolumeSources(spec?.task).map((one) => withServiceValues(one, id, spec?.annotations))),
);

function isBoundToNode({ spec }: DeclaredService): boolean {
  return staysWithData(spec) || pinOf(spec?.task) !== '';
}

function replicasOf({ spec }: DeclaredService): bigint {
  return spec?.mode.case === 'replicated' ? spec.mode.value.replicas : 0n;
}
