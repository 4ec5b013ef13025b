import type { Dependencies } from '../agent/exec/index.js';
import type { ContainerSpec } from '../api/index.js';
import { ADOPTED_DIRECTORY, DATA_MOVE_LABEL, DIRECTORY_LABEL } from '../features/data/model/index.js';
import {
  folderVolumesOf,
  indexOfPacked,
  partsOf,
  SENT_BYTES_MAX,
  type Sending,
} from '../features/data/model/sent-files.js';
import type { SimVolumes } from './local-volumes.js';

/** Adds the files that a checkout has sent to the volumes of a project's folders. Simulated files have only a path. */
export function fillFolders(container: ContainerSpec, dependencies: Dependencies, volumes: SimVolumes): void {
  const pathsIn = (volume: string, sending: Sending): readonly string[] => {
    const parts = partsOf(container, volume, sending);
    const archive = Buffer.concat(parts.flatMap(({ secretId }) => dependencies.secret(secretId)?.spec?.data ?? []));
    const sent = parts.length === 0 ? undefined : indexOfPacked(archive, SENT_BYTES_MAX);
    return (sent ?? []).flatMap(({ kind, path }) => (kind === 'file' ? path : []));
  };
  for (const name of folderVolumesOf(container)) {
    const { files, labels, additions } = volumes.ensure(name);
    const hasHistory = labels[DIRECTORY_LABEL] === ADOPTED_DIRECTORY || DATA_MOVE_LABEL in labels;
    const seed = files.length === 0 && !hasHistory ? pathsIn(name, 'once') : [];
    const added = [...new Set([...seed, ...pathsIn(name, 'always')])].filter((path) => !files.includes(path));
    additions?.push(...added);
    files.push(...added);
  }
}
