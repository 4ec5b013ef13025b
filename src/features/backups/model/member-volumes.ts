import type { ReadTransaction } from '../../../store/index.js';
import { fellowVolumes } from '../../data/model/fellow-volumes.js';
import { runsPatroni, serverOf } from './database-server.js';

/**
 * The fellow volumes whose backup could be restored into this volume. Only Patroni has such volumes, because its
 * members are physical copies of each other. The files of other programs, such as etcd, may contain the member's name
 * or only a part of the data.
 */
export function interchangeableVolumes(tx: ReadTransaction, volume: string): readonly string[] {
  const server = serverOf(tx, volume);
  if (server === undefined || !runsPatroni(server)) return [];
  return fellowVolumes(tx, volume).filter((fellow) => serverOf(tx, fellow)?.directory === server.directory);
}
