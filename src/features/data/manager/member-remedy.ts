// The one remedy for members of replicated groups that have lost their node or their volume. The doctor, a task's
// error, `node rm` and `node drain` all print it, and docs/operate/high-availability.md has the same commands.
import {
  isDown,
  nodeArgument,
  NodeRole,
  NodeSpec_Availability,
  stackOf,
  type DataRecord,
  type Node,
} from '../../../api/index.js';
import { argv, counted, listOf, remedy, type Remedy } from '../../../base/index.js';
import { abilityConstraint, CONTAINERS_ABILITY } from '../../../specs/abilities.js';
import { withoutPins } from '../../../specs/data-pin.js';
import { DRAIN_LABEL } from '../../../specs/labels.js';
import { memberWords, objectsIn } from '../../../specs/member-health.js';
import { awaitedByMove } from '../../../specs/member-waits.js';
import { memberKeyOf, memberOf } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import {
  fellowVolumes,
  isKnownToRefill,
  isRefilledByGroup,
  NOT_AS_PRIMARY,
  startsPatroni,
} from '../model/fellow-volumes.js';
import {
  dataRecord,
  dataRecords,
  isNodeLost,
  rejoinedAs,
  servicesOf,
  volumeUsers,
  wasRemoved,
} from '../model/index.js';
import type { LastBackupLookup } from '../model/last-backup.js';
import { freeNodes, memberPlaces, type MemberPlace } from '../model/member-nodes.js';
import { rejoinedInStack } from './rejoined.js';
import { withCompanions } from './rules.js';

/** The members of all groups that the node has, or had before it was removed. */
export function membersOn(tx: ReadTransaction, nodeId: string): readonly MemberPlace[] {
  return allMembers(tx).filter((member) => member.nodeId === nodeId);
}

/**
 * How members get new volumes, after their node was lost or their volumes were removed. It never puts two members of a
 * group on one node: if too few are free, it begins with adding one.
 */
export function replacementRemedy(
  tx: ReadTransaction,
  members: readonly MemberPlace[],
  backupOf: LastBackupLookup,
): Remedy {
  const stacks = [...new Set(members.flatMap(({ service, volumes }) => (volumes[0] && stackOf(service.spec)) || []))];
  const isInStacks = ({ service }: MemberPlace): boolean => stacks.includes(stackOf(service.spec) ?? '');
  // The restore of a stack replaces all that it has lost, also on other nodes.
  const ofStacks = allMembers(tx).filter((member) => isInStacks(member) && hasLostVolume(tx, member));
  const others = members.filter((member) => !isInStacks(member) || member.volumes.length === 0);
  const lost = [...ofStacks, ...others];
  const volumes = lost.flatMap((member) => member.volumes);
  const hasFixedPrimary = lost.some((member) => hasUnknownProgram(tx, member));
  return remedy(
    hasFixedPrimary && `the other members may have the data; if the lost one is the primary, ${NOT_AS_PRIMARY}`,
    additionRemedy(
      tx,
      lost.filter(({ nodeId }) => isNodeLost(tx, nodeId)),
    ),
    ...stacks.map((stack) => stackRemedy(tx, stack, backupOf)),
    ...withoutStack(tx, others, backupOf),
    rejoinedRemedy(tx, volumes),
  );
}

/** For members whose node still has their volumes, and is being drained or about to be removed. */
export function departureRemedy(tx: ReadTransaction, node: Node, members: readonly MemberPlace[]): Remedy {
  const name = nodeArgument(node, tx.find('node', by.all()));
  const isActive =
    node.spec?.availability === NodeSpec_Availability.ACTIVE && !node.spec.annotations?.labels[DRAIN_LABEL];
  const activation = !isActive && remedy('to run there again:', argv`swarmctl node activate ${name}`);
  const [missing] = members.flatMap(({ service }) => awaitedByMove(service, node.id, objectsIn(tx)) ?? []);
  if (missing !== undefined)
    return remedy(activation, `its volumes can move once the group no longer lacks ${memberWords(missing)}`);
  return remedy(
    activation,
    additionRemedy(tx, members, `to replace ${name}, first `),
    `to move the volumes off ${name} for good:`,
    argv`swarmctl node drain ${name} --move-data`,
  );
}

/** Says to add nodes if too few are free for these members, which all need a new one. */
export function additionRemedy(
  tx: ReadTransaction,
  members: readonly Pick<MemberPlace, 'service' | 'nodeId'>[],
  lead = '',
): Remedy | undefined {
  const groups = [...Map.groupBy(members, ({ service }) => memberKeyOf(service)).values()];
  const short = groups.flatMap((group) =>
    group.flatMap(({ service, nodeId }) => {
      const lack = group.length - freeNodes(tx, service).length;
      return lack > 0 ? { service, nodeId, lack } : [];
    }),
  );
  if (short.length === 0) return undefined;
  const lack = Math.max(...short.map((one) => one.lack));
  const constraints = short
    .flatMap(({ service }) => withoutPins(service.spec?.task?.placement?.constraints ?? []))
    // Every node that `node add` sets up runs containers.
    .filter((constraint) => constraint !== abilityConstraint(CONTAINERS_ABILITY));
  const fitting = constraints.length === 0 ? '' : ` with ${listOf([...new Set(constraints)])}`;
  const isManager = short.some(({ nodeId }) => wasManager(tx, nodeId));
  return remedy(
    `${lead}add ${lack === 1 ? 'a node' : counted(lack, 'node')}${fitting}, because each member needs one of its own:`,
    isManager ? argv`swarmctl node add HOST --manager` : argv`swarmctl node add HOST`,
  );
}

/** The role of a node that was demoted or removed is unknown. It has then left an even number of managers behind. */
function wasManager(tx: ReadTransaction, nodeId: string): boolean {
  const node = tx.get('node', nodeId);
  if (node?.spec?.desiredRole === NodeRole.MANAGER) return true;
  const managers = tx.find('node', by.all()).filter(({ spec }) => spec?.desiredRole === NodeRole.MANAGER);
  return (node === undefined || isDown(node)) && managers.length >= 2 && managers.length % 2 === 0;
}

/** The command lacks `--allow-empty`, which would also let pass the volumes that are lost by the time it is run. */
function stackRemedy(tx: ReadTransaction, stack: string, backupOf: LastBackupLookup): Remedy {
  const volumes = lostInStack(tx, stack);
  const hint = byOutcome(tx, volumes, backupOf).empty === undefined ? '' : ' (--yes needs --allow-empty for that)';
  const lost = lostVolumes(tx);
  const command = rejoinedInStack(tx, stack).every((volume) => isRefilledByGroup(tx, volume, lost))
    ? argv`swarmctl data restore --stack ${stack}`
    : argv`swarmctl data restore ${volumes}`;
  return remedy(`to ${outcomeOf(tx, volumes, backupOf)}${hint}:`, command);
}

/** Groups lost volumes by what a restore does with them. */
function byOutcome(tx: ReadTransaction, volumes: readonly string[], backupOf: LastBackupLookup) {
  const lost = lostVolumes(tx);
  return Object.groupBy(volumes, (volume) => {
    if (isRefilledByGroup(tx, volume, lost)) return 'refilled';
    return hasBackup(tx, volume, backupOf) ? 'restored' : 'empty';
  });
}

/** What a restore does with lost volumes, such as `let the other members refill shop_db3`. */
function outcomeOf(tx: ReadTransaction, volumes: readonly string[], backupOf: LastBackupLookup): string {
  const { refilled, restored, empty } = byOutcome(tx, volumes, backupOf);
  const parts = [
    refilled && `let the other members refill ${listOf(refilled)}`,
    restored && `restore ${listOf(restored)} from the last backup`,
    empty && `continue WITHOUT the files of ${listOf(empty)}, for lack of a backup`,
  ];
  return parts.filter((part) => part !== undefined).join(', and ');
}

/** A service outside a stack needs commands that name its volumes. Each member gets another of the free nodes. */
function withoutStack(tx: ReadTransaction, members: readonly MemberPlace[], backupOf: LastBackupLookup) {
  const lost = lostVolumes(tx);
  const groups = Map.groupBy(members, ({ service }) => memberKeyOf(service));
  return [...groups.values()].flatMap((group) =>
    group.map(({ service, volumes, nodeId }, at) => {
      if (volumes.length === 0) return undefined;
      const sentence = `to ${outcomeOf(tx, volumes, backupOf)}:`;
      const restored = volumes.filter((one) => !isRefilledByGroup(tx, one, lost) && hasBackup(tx, one, backupOf));
      if (restored.length > 0) return remedy(sentence, argv`swarmctl data restore ${restored}`);
      const node = isNodeLost(tx, nodeId) ? freeNodes(tx, service)[at] : tx.get('node', nodeId);
      const name = node === undefined ? 'NODE' : nodeArgument(node, tx.find('node', by.all()));
      return remedy(sentence, argv`swarmctl data assign ${withCompanions(tx, volumes)} --node ${name}`);
    }),
  );
}

/** A machine that has joined again may have newer files than the backup. A group that refills needs neither. */
function rejoinedRemedy(tx: ReadTransaction, volumes: readonly string[]): Remedy | undefined {
  const lost = lostVolumes(tx);
  const needed = volumes.filter((volume) => !isRefilledByGroup(tx, volume, lost));
  const byName = Map.groupBy(needed, (volume) => {
    const record = dataRecord(tx, volume);
    return record && rejoinedAs(record, tx.get('node', record.nodeId), () => tx.find('node', by.all()));
  });
  return remedy(
    ...[...byName].map(([name, own]) =>
      name === undefined
        ? undefined
        : remedy(
            `or instead, if the new ${name} is the same machine and still has the files:`,
            argv`swarmctl data assign ${withCompanions(tx, own)} --node ${name}`,
          ),
    ),
  );
}

/** A member of Patroni can also get the backup of another. */
function hasBackup(tx: ReadTransaction, volume: string, backupOf: LastBackupLookup): boolean {
  const fellows = servicesOf(tx, [volume]).some(startsPatroni) ? fellowVolumes(tx, volume) : [];
  return [volume, ...fellows].some((one) => backupOf(one) !== undefined);
}

function hasUnknownProgram(tx: ReadTransaction, { volumes }: MemberPlace): boolean {
  return volumes.length > 0 && !volumes.some((volume) => isKnownToRefill(tx, volume));
}

function allMembers(tx: ReadTransaction): readonly MemberPlace[] {
  const labelled = tx.find('service', by.all()).filter((service) => memberOf(service) !== undefined);
  const oneOfEach = new Map(labelled.map((service) => [memberKeyOf(service), service]));
  return [...oneOfEach.values()].flatMap((service) => memberPlaces(tx, service));
}

function hasLostVolume(tx: ReadTransaction, { volumes }: MemberPlace): boolean {
  return volumes.flatMap((volume) => dataRecord(tx, volume) ?? []).some((record) => isLost(tx, record));
}

function lostInStack(tx: ReadTransaction, stack: string): readonly string[] {
  const users = volumeUsers(tx);
  return [...lostVolumes(tx)].filter((volume) => users.declaring(volume).some(({ spec }) => stackOf(spec) === stack));
}

function lostVolumes(tx: ReadTransaction): ReadonlySet<string> {
  return new Set(dataRecords(tx).flatMap((record) => (isLost(tx, record) ? record.volume : [])));
}

function isLost(tx: ReadTransaction, record: DataRecord): boolean {
  return isNodeLost(tx, record.nodeId) || wasRemoved(record);
}
