import { nameOf, stackOf, type DataRecord, type Service } from '../../../api/index.js';
import {
  areTwins,
  foreseenSecondServer,
  isLastingWriter,
  mountsVolume,
  volumePatterns,
  type DeclaredService,
} from '../../data/model/index.js';

export interface DeployedSwarm {
  readonly stack: string;
  /** All services of the swarm. */
  readonly before: readonly Service[];
  readonly after: readonly Service[];
  /** Names of the services that the deployment writes. */
  readonly written: ReadonlySet<string>;
  readonly records: readonly DataRecord[];
}

/** One sentence for each service that the deployment would put on files which another one has to leave first. */
export function rivalWriters(swarm: DeployedSwarm): readonly string[] {
  const { stack, after, written } = swarm;
  const before = new Map(swarm.before.map((service) => [service.id, service]));
  const records = new Map(swarm.records.map((record) => [record.volume, record]));
  const isWritten = (service: DeclaredService): boolean => written.has(nameOf(service));
  const leftOn = after
    .filter((old) => stackOf(old.spec) === stack && !isWritten(old) && volumePatterns(old).length > 0)
    .flatMap((old) => swarm.records.flatMap(({ volume }) => (isLastingWriter(old, volume) ? { old, volume } : [])));
  const pruning = (old: DeclaredService): string => `add --prune, which stops ${nameOf(old)} first`;

  /** A volume of any kind of files, such as those of SQLite. The file has no place for both services. */
  const besideLeft = (service: Service): string | undefined => {
    const stored = before.get(service.id);
    for (const { old, volume } of leftOn) {
      if (!isLastingWriter(service, volume)) continue;
      if (stored !== undefined && mountsVolume(stored, volume) && !areTwins(service, old, volume)) continue;
      return (
        `${nameOf(service)} would write to volume ${volume} beside ${nameOf(old)}, which has left the file: ` +
        `${pruning(old)}. If both are meant to run, put it back into the file`
      );
    }
    return undefined;
  };

  return after.filter(isWritten).flatMap((service) => {
    if (volumePatterns(service).length === 0) return [];
    const second = foreseenSecondServer(service, before.get(service.id), {
      services: () => after,
      recordOf: (volume) => records.get(volume),
      wereDeclaredTogether: (...both) => both.every(isWritten),
      handOver: (old) => (isWritten(old) ? '' : pruning(old)),
    });
    return second ?? besideLeft(service) ?? [];
  });
}
