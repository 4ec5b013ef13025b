// What a plan says about the places of a stack's data, when that is news.
import { nameOf, noteNotice, type Notice, type Service } from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { singleVolumes } from '../../data/model/index.js';
import { replicasOf } from './checks/spread-copies.js';

/** @param old undefined for a new service. */
export function replicaNotices(tx: ReadTransaction, old: Service | undefined, next: Service): readonly Notice[] {
  const isHeld = (service: Service): boolean => replicasOf(service) > 1 && singleVolumes(service).length > 0;
  if (!isHeld(next) || (old !== undefined && isHeld(old)) || tx.find('node', by.all()).length < 2) return [];
  const replicas = `all ${replicasOf(next)} replicas of ${nameOf(next)}`;
  return [noteNotice(`${replicas} run on one node, because they share ${listOf(singleVolumes(next))}`)];
}
