import {
  nameOf,
  nodeArgument,
  nodeName,
  statusMs,
  UpdateStatus_UpdateState,
  type Finding,
  type Service,
} from '../../../api/index.js';
import { argv, commandLine, compareTexts, listOf, remedy, type Remedy } from '../../../base/index.js';
import { membersWith, memberWords, objectsIn } from '../../../specs/member-health.js';
import { objectionTo } from '../../../specs/member-rule.js';
import { memberInTheWay } from '../../../specs/member-waits.js';
import { storedFellows, memberKeyOf, memberOf } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { additionRemedy } from '../../data/manager/index.js';
import { dataOfTask, moveCommand, replaceableOn } from '../../data/model/index.js';
import { freeNodes } from '../../data/model/member-nodes.js';
import { ownWayBack, wayBackOf } from '../../deployments/manager/way-back.js';

/** Finds members of a replicated group that share a node: their volumes are there, or the label came after their start. */
export function memberFindings(tx: ReadTransaction): readonly Finding[] {
  const labelled = tx.find('service', by.all()).filter((service) => memberOf(service) !== undefined);
  const oneOfEach = new Map(labelled.map((service) => [memberKeyOf(service), service]));
  return [...oneOfEach].flatMap(([key, service]): readonly Finding[] => {
    const members = membersWith(service, objectsIn(tx));
    const running = members.flatMap((member) => ('task' in member ? member : []));
    const byNode = Map.groupBy(running, ({ task }) => task.nodeId);
    const onSameNode = [...byNode.values()].find(({ length }) => length > 1) ?? [];
    const last = onSameNode.toSorted((a, b) => statusMs(a.task) - statusMs(b.task)).at(-1);
    const node = last && tx.get('node', last.task.nodeId);
    if (last === undefined || node === undefined) return [];
    const records = dataOfTask(tx, last.task);
    const [record] = records;
    const [free] = freeNodes(tx, last.service);
    const target = free === undefined ? 'NODE' : nodeArgument(free, tx.find('node', by.all()));
    // A move is refused while the group needs the member. A restart waits.
    const objection = record && objectionTo({ stops: [last] }, members);
    const separation =
      record === undefined
        ? argv`swarmctl service restart ${nameOf(last.service)}`
        : moveCommand([record.volume], target, replaceableOn(free, records));
    return [
      {
        id: `members:${key}`,
        severity: 'warning',
        code: 'members-share-node',
        subject: nameOf(last.service),
        what: `${listOf(onSameNode.map(({ name }) => name).sort())} are members of ${memberOf(service)}, and share ${nodeName(node)}`,
        why: 'the loss of that node would stop them together',
        ...remedy(
          additionRemedy(tx, [last]),
          objection?.kind === 'missing member'
            ? `none can move while the group lacks ${memberWords(objection.other)}: repair that one first`
            : separation,
        ),
        // A task may have waited long before it started.
        sinceMs: statusMs(last.task),
        serviceId: last.service.id,
      },
    ];
  });
}

/**
 * How to undo the update of a service, and the unfinished ones of the other members of its group. Without a revision of
 * their stack, each needs a command. Those that wait come first, or they would go on as soon as the others are healthy.
 * Returns undefined if the service has no version to go back to.
 */
export function rollbackRemedy(
  tx: ReadTransaction,
  service: Service,
  nowMs: number,
  sentence: string,
): Remedy | undefined {
  const { PAUSED, UPDATING } = UpdateStatus_UpdateState;
  const isUnfinished = ({ updateStatus }: Service): boolean =>
    updateStatus?.state === PAUSED || updateStatus?.state === UPDATING;
  const group = [service, ...storedFellows(tx, service).filter(isUnfinished)];
  const back = wayBackOf(tx, service, nowMs);
  if (back === undefined) return undefined;
  const own = ownWayBack(tx, service, nowMs);
  if (own === undefined || commandLine(back) !== commandLine(own)) return remedy(sentence, back);
  const waits = (one: Service): number => Number(memberInTheWay(one, objectsIn(tx), nowMs) !== undefined);
  const ordered = group.sort((a, b) => waits(b) - waits(a) || compareTexts(nameOf(a), nameOf(b)));
  const commands = ordered.map((one) => ownWayBack(tx, one, nowMs)).filter((command) => command !== undefined);
  return remedy(...commands.map((command, at) => remedy(at === 0 ? sentence : 'then', command)));
}
