import { nameOf, type Service } from '../../../../api/index.js';
import { storedFellows } from '../../../../specs/members.js';
import { by, type Index, type ReadTransaction } from '../../../../store/index.js';
import { backedUpBy } from '../../../backups/model/index.js';
import {
  byVolumes,
  dataRecordIn,
  dataResourcesOf,
  keysOfVolume,
  lastServer,
  plainMounts,
  recordsKeptFor,
  servedFiles,
  volumePatterns,
} from '../../../data/model/index.js';
import { upstreamOf } from '../../../start-order/model/index.js';
import { traefikNeighbours } from './traefik-definitions.js';

const USERS_OF_FILES: Index<Service> = {
  keys: (service) => filesOf(service).flatMap(keysOfVolume),
  same: (a, b) => a.spec === b.spec,
};

/**
 * The stored services that the checks compare with these, found by indexes. A check that needs other services adds them
 * here. The list has repeats, and may have the given services themselves.
 */
export function neighboursOf(
  tx: ReadTransaction,
  stack: string | undefined,
  services: readonly Service[],
): readonly Service[] {
  const kept = services.flatMap((service) => recordsKeptFor(tx, nameOf(service)));
  const files = [...services.flatMap(filesOf), ...kept.map(({ volume }) => volume)];
  const named = (name: string): readonly Service[] => tx.find('service', by.name(name));
  const servers = dataResourcesOf(tx, files).flatMap((resource) => lastServer(dataRecordIn(resource))?.service ?? []);
  return [
    ...(stack === undefined ? [] : tx.find('service', by.stack(stack))),
    ...tx.find('service', byVolumes(USERS_OF_FILES, files)),
    ...servers.flatMap(named),
    ...services.flatMap((service) => [
      ...named(nameOf(service)),
      ...storedFellows(tx, service),
      ...upstreamOf(service, (name) => named(name)[0]).flatMap((upstream) => upstream.service ?? []),
    ]),
    ...traefikNeighbours(tx, services),
  ];
}

/** The volumes that a service mounts or backs up, and the directory in which it serves a database. */
export function filesOf(service: Service): readonly string[] {
  const mounted = [...volumePatterns(service), ...plainMounts(service).map(({ volume }) => volume)];
  return [...new Set([...mounted, backedUpBy(service), servedFiles(service.spec)?.source])].filter(
    (name) => name !== undefined,
  );
}
