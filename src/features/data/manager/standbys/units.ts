// Decides from the store which volumes make a unit. A unit is a stack's volumes on one node.
import type { DataRecord, Service } from '../../../../api/index.js';
import { servicesGroupedWith } from '../../../../specs/groups.js';
import { by, type ReadTransaction } from '../../../../store/index.js';
import { deploymentsOf } from '../../../stacks/model/index.js';
import {
  dataRecords,
  mayKeepStandby,
  specObstacle,
  standbyTraffic,
  takesPartInRounds,
  volumeUsers,
  wishFor,
  type StandbyWish,
  type VolumeUsers,
} from '../../model/index.js';

export interface UnitVolume {
  readonly name: string;
  readonly wish: StandbyWish;
  /** The services that would follow it to another node. */
  readonly services: readonly Service[];
}

export interface Unit {
  readonly key: string;
  readonly stack: string;
  readonly homeId: string;
  readonly volumes: readonly UnitVolume[];
}

/** The units that should have a standby. */
export function wantedUnits(tx: ReadTransaction): readonly Unit[] {
  const records = dataRecords(tx);
  if (records.length === 0) return [];
  const users = volumeUsers(tx);
  const wanted = records.filter((record) => whyNoStandby(tx, record, users) === undefined);
  return [...Map.groupBy(wanted, unitKey)].flatMap(([key, own]) =>
    own.slice(0, 1).map(({ stack, nodeId }) => ({
      key,
      stack,
      homeId: nodeId,
      volumes: own.map(({ volume }) => ({
        name: volume,
        wish: wishFor(users.declaring(volume), volume),
        services: followersOf(tx, users.declaring(volume)),
      })),
    })),
  );
}

export function unitKey({ stack, nodeId }: DataRecord): string {
  return `${stack} ${nodeId}`;
}

/** Undefined if the volume should have one. A node that is down changes nothing about that. */
export function whyNoStandby(tx: ReadTransaction, record: DataRecord, users: VolumeUsers): string | undefined {
  const { volume, stack, nodeId } = record;
  const declaring = users.declaring(volume);
  const obstacle = specObstacle(declaring, volume);
  if (obstacle !== undefined) return obstacle;
  if (record.isNew) return 'it has no files yet';
  if (stack === '') return 'it is in no stack';
  if (standbyTraffic(tx) === 0) return 'the swarm allows no traffic for standby copies';
  const home = tx.get('node', nodeId);
  if (home !== undefined && !takesPartInRounds(home)) return 'its node runs stock Docker, or an earlier release';
  const services = followersOf(tx, declaring);
  const nodes = tx.find('node', by.all());
  if (!nodes.some((node) => node.id !== nodeId && mayKeepStandby(node, services)))
    return nodes.length === 1 ? 'the swarm has one node' : 'no other node suits its services';
  const hasBegun = record.keepsStandby || wishFor(declaring, volume) !== 'default' || keepsStandbys(tx, stack);
  return hasBegun ? undefined : 'it begins with the next deployment of its stack by swarmctl';
}

/** A stack of an earlier release gets standby copies with a deployment, whose plan tells the user. */
export function keepsStandbys(tx: ReadTransaction, stack: string): boolean {
  return deploymentsOf(tx, stack).some((deployment) => deployment.keepsStandbys);
}

export function followersOf(tx: ReadTransaction, users: readonly Service[]): readonly Service[] {
  return [...new Set([...users, ...servicesGroupedWith(tx, users)])];
}
