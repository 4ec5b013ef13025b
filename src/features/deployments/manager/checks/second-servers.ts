import { nameOf, stackOf, type Service } from '../../../../api/index.js';
import {
  looksRenamed,
  foreseenSecondServer,
  isLastingWriter,
  mountsVolume,
  volumePatterns,
  type DeclaredService,
} from '../../../data/model/index.js';
import { touchedRecords, writtenServices, type Change, type Problem } from './change.js';

/**
 * Finds services that would write to a volume while another service still uses the same files: a second server for one
 * database, or a renamed service whose old version stays because `--prune` was not given.
 */
export function secondServers(change: Change): readonly Problem[] {
  const { kind, stack, after, written } = change;
  const writers = writtenServices(change).filter(({ next }) => volumePatterns(next).length > 0);
  if (writers.length === 0) return [];
  const records = new Map(touchedRecords(change).map((record) => [record.volume, record]));
  const declaresStack = kind === 'deployment' || kind === 'stack rollback';
  const isWritten = (service: DeclaredService): boolean => written.has(nameOf(service));
  const undeclaredWriters = (declaresStack ? after : [])
    .filter((old) => stackOf(old.spec) === stack && !isWritten(old) && volumePatterns(old).length > 0)
    .flatMap((old) => [...records.keys()].flatMap((volume) => (isLastingWriter(old, volume) ? { old, volume } : [])));
  const pruneAdvice = (old: DeclaredService): string => `add --prune, which stops ${nameOf(old)} first`;

  /**
   * Returns a message if the service would write to the same volume as a service that the file no longer declares.
   * Unlike the check for database servers, this one applies to any kind of files, such as those of SQLite.
   */
  const conflictWithUndeclared = (service: Service, stored: Service | undefined): string | undefined => {
    for (const { old, volume } of undeclaredWriters) {
      if (!isLastingWriter(service, volume)) continue;
      if (stored !== undefined && mountsVolume(stored, volume) && !looksRenamed(service, old, volume)) continue;
      return (
        `${nameOf(service)} would write to volume ${volume} beside ${nameOf(old)}, which has left the file: ` +
        `${pruneAdvice(old)}. If both are meant to run, put it back into the file`
      );
    }
    return undefined;
  };

  return writers.flatMap(({ name, old: stored, next }) => {
    const second = foreseenSecondServer(next, stored, {
      services: () => after,
      recordOf: (volume) => records.get(volume),
      // An update of one service does not show which services the file declares, so two services of one stack are
      // assumed to be declared together. If that is wrong, the node still keeps the second server's task from starting.
      wereDeclaredTogether: (...both) =>
        declaresStack
          ? both.every(isWritten)
          : stack !== undefined && both.every(({ spec }) => stackOf(spec) === stack),
      handOver: (old) => (declaresStack ? (isWritten(old) ? '' : pruneAdvice(old)) : undefined),
    });
    const text = second ?? conflictWithUndeclared(next, stored);
    return text === undefined ? [] : { service: name, text, isCertain: true };
  });
}
