import { nameOf, stackOf, type Service } from '../../../../api/index.js';
import {
  areTwins,
  dataRecords,
  foreseenSecondServer,
  isLastingWriter,
  mountsVolume,
  volumePatterns,
  type DeclaredService,
} from '../../../data/model/index.js';
import { writtenServices, type Change, type Objection } from './change.js';

/** Finds the services that would be put on files which another one has to leave first. */
export function secondServers(change: Change): readonly Objection[] {
  const { way, stack, after, written, tx } = change;
  const writers = writtenServices(change).filter(({ next }) => volumePatterns(next).length > 0);
  if (writers.length === 0) return [];
  const records = new Map(dataRecords(tx).map((record) => [record.volume, record]));
  const declaresStack = way === 'deployment' || way === 'stack rollback';
  const isWritten = (service: DeclaredService): boolean => written.has(nameOf(service));
  const leftOn = (declaresStack ? after : [])
    .filter((old) => stackOf(old.spec) === stack && !isWritten(old) && volumePatterns(old).length > 0)
    .flatMap((old) => [...records.keys()].flatMap((volume) => (isLastingWriter(old, volume) ? { old, volume } : [])));
  const pruning = (old: DeclaredService): string => `add --prune, which stops ${nameOf(old)} first`;

  /** A volume of any kind of files, such as those of SQLite. The file has no place for both services. */
  const besideLeft = (service: Service, stored: Service | undefined): string | undefined => {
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

  return writers.flatMap(({ name, old: stored, next }) => {
    const second = foreseenSecondServer(next, stored, {
      services: () => after,
      recordOf: (volume) => records.get(volume),
      // If two services of a stack were not, the node holds the task back.
      wereDeclaredTogether: (...both) =>
        declaresStack
          ? both.every(isWritten)
          : stack !== undefined && both.every(({ spec }) => stackOf(spec) === stack),
      handOver: (old) => (declaresStack ? (isWritten(old) ? '' : pruning(old)) : undefined),
    });
    const text = second ?? besideLeft(next, stored);
    return text === undefined ? [] : { service: name, text, isCertain: true };
  });
}
