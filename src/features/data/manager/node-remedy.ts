// What to do about all that waits for one node. One lost node has one remedy, however many volumes it has.
import {
  create,
  isDown,
  MemberAdviceSchema,
  minuteText,
  nodeArgument,
  reportedRemedy,
  stackOf,
  type MemberAdvice,
  type Node,
} from '../../../api/index.js';
import { argv, commandLine, listOf, remedy, type Remedy } from '../../../base/index.js';
import { membersWith, objectsIn } from '../../../specs/member-health.js';
import { hasMajorityWithout } from '../../../specs/member-rule.js';
import { memberOf } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { copiesOf, dataRecord, dataRecords, departedMs, homeName, nodeTrouble, volumeUsers } from '../model/index.js';
import type { LastBackupLookup } from '../model/last-backup.js';
import type { MemberPlace } from '../model/member-nodes.js';
import { departureRemedy, membersOn, replacementRemedy } from './member-remedy.js';
import { hasRejoined } from './rejoined.js';
import { withCompanions } from './rules.js';
import { failoverRemedy, withStandbys } from './standbys/findings.js';

/** How to continue without a node, or, if it is only drained, with it. It covers the node's members and its volumes. */
export function remedyForNode(tx: ReadTransaction, nodeId: string, backupOf: LastBackupLookup): Remedy {
  const node = tx.get('node', nodeId);
  const members = membersOn(tx, nodeId);
  if (node !== undefined && !isDown(node)) return departureRemedy(tx, node, members);
  const stacks = otherVolumes(tx, nodeId, members);
  const withoutStandby = stacks.filter((volumes) => withStandbys(tx, volumes).length === 0);
  return remedy(
    ...stacks.map((volumes) => failoverRemedy(tx, volumes, backupOf)),
    node && removalRemedy(tx, node),
    members.length > 0 && replacementRemedy(tx, members, backupOf),
    ...withoutStandby.map((volumes) => volumesRemedy(tx, volumes, node === undefined, backupOf)),
  );
}

export function removalRemedy(tx: ReadTransaction, node: Node): Remedy {
  const name = nodeArgument(node, tx.find('node', by.all()));
  return remedy(
    'if it is permanently gone:',
    ...(node.managerStatus === undefined ? [] : [argv`swarmctl node demote ${name}`, 'then']),
    argv`swarmctl node rm --force ${name}`,
  );
}

/** What `node drain` and `node rm` say about the node's members. Undefined if none of them has a volume there. */
export function memberAdvice(
  tx: ReadTransaction,
  nodeId: string,
  backupOf: LastBackupLookup,
): MemberAdvice | undefined {
  const members = membersOn(tx, nodeId).filter(({ volumes }) => volumes.length > 0);
  if (members.length === 0) return undefined;
  const endangered = members.filter(({ service }) => {
    const group = membersWith(service, objectsIn(tx));
    return !hasMajorityWithout(
      group.filter((member) => member.nodeId === nodeId),
      group,
    );
  });
  return create(MemberAdviceSchema, {
    volumes: members.flatMap(({ volumes }) => volumes),
    groupsWithoutMajority: [...new Set(endangered.flatMap(({ service }) => memberOf(service) ?? []))],
    steps: reportedRemedy(remedyForNode(tx, nodeId, backupOf)).steps,
  });
}

/** The mounted volumes of a lost node that the remedy for its members does not cover, by stack. */
function otherVolumes(tx: ReadTransaction, nodeId: string, members: readonly MemberPlace[]): readonly string[][] {
  const users = volumeUsers(tx);
  const withVolumes = members.filter(({ volumes }) => volumes.length > 0);
  const restoredStacks = withVolumes.flatMap(({ service }) => stackOf(service.spec) ?? []);
  const ofMembers = withCompanions(
    tx,
    withVolumes.flatMap(({ volumes }) => volumes),
  );
  const stackOfVolume = (volume: string): string =>
    users.declaring(volume).flatMap(({ spec }) => stackOf(spec) ?? [])[0] ?? '';
  const volumes = dataRecords(tx)
    .filter((record) => record.nodeId === nodeId && !hasRejoined(tx, record))
    .map(({ volume }) => volume)
    .filter((volume) => users.of(volume).length > 0 && !ofMembers.includes(volume))
    .filter((volume) => !restoredStacks.includes(stackOfVolume(volume)));
  return [...Map.groupBy(volumes, stackOfVolume).values()];
}

/**
 * Offers each older copy of volumes whose current files are out of reach, the newest first. It says when tasks have
 * left each, so that the user can compare it with the backups.
 */
export function olderCopiesRemedy(tx: ReadTransaction, volumes: readonly string[]): Remedy {
  const offers = volumes.flatMap((volume) => {
    const record = dataRecord(tx, volume);
    const home = record && homeName(record, tx.get('node', record.nodeId));
    return copiesOf(tx, volume)
      .filter(({ name, isOutdated, hostname }) => name === volume && isOutdated && hostname !== home)
      .filter(({ nodeId }) => nodeTrouble(tx.get('node', nodeId)) === undefined)
      .toSorted((a, b) => (departedMs(b) ?? 0) - (departedMs(a) ?? 0))
      .map((copy) => {
        const leftMs = departedMs(copy);
        const time = leftMs === undefined ? '' : ` of ${minuteText(leftMs)}`;
        const command = argv`swarmctl data assign ${withCompanions(tx, [volume]).toSorted()} --node ${copy.hostname}`;
        const offer = remedy(`if ${copy.hostname} still has its older copy${time}, to go back to that:`, command);
        return [commandLine(command), offer] as const;
      });
  });
  // Volumes that are mounted together share a command.
  return remedy(...new Map(offers).values());
}

function volumesRemedy(
  tx: ReadTransaction,
  volumes: readonly string[],
  isRemoved: boolean,
  backupOf: LastBackupLookup,
): Remedy {
  const assign = (some: readonly string[]) => argv`swarmctl data assign ${withCompanions(tx, some)} --node NODE`;
  const backedUp = volumes.filter((volume) => backupOf(volume) !== undefined);
  const times = backedUp.flatMap((volume) => backupOf(volume)?.succeededMs ?? []);
  const time = times.length === 0 ? '' : ` of ${minuteText(Math.min(...times))}`;
  const sentence = `to restore ${backedUp.length === 1 ? 'its backup' : 'their backups'}${time}:`;
  const restore = backedUp.length > 0 && remedy(sentence, argv`swarmctl data restore ${backedUp}`);
  const older = olderCopiesRemedy(tx, volumes);
  if (isRemoved)
    return remedy('if that machine still has the files, let it join again, and run', assign(volumes), restore, older);
  // A restore also covers the volumes that are mounted together with the named ones.
  const covered = withCompanions(tx, backedUp);
  const others = volumes.filter((volume) => !covered.includes(volume));
  const start = `no job backs up ${listOf(others)}; this starts EMPTY unless NODE has the files:`;
  return remedy(restore, older, others.length > 0 && remedy(start, assign(others)));
}
