import { createdMs, nameOf, nodeName, type Finding } from '../../../api/index.js';
import { argv, listOf, remedy } from '../../../base/index.js';
import { membersWith, objectsIn } from '../../../specs/member-health.js';
import { memberKeyOf, memberOf } from '../../../specs/members.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { dataOfTask } from '../../data/model/index.js';

/** Finds members of a replicated group that share a node: their volumes are there, or the label came after their start. */
export function memberFindings(tx: ReadTransaction): readonly Finding[] {
  const labelled = tx.find('service', by.all()).filter((service) => memberOf(service) !== undefined);
  const oneOfEach = new Map(labelled.map((service) => [memberKeyOf(service), service]));
  return [...oneOfEach].flatMap(([key, service]): readonly Finding[] => {
    const running = membersWith(service, objectsIn(tx)).flatMap((member) => ('task' in member ? member : []));
    const byNode = Map.groupBy(running, ({ task }) => task.nodeId);
    const onSameNode = [...byNode.values()].find(({ length }) => length > 1) ?? [];
    const last = onSameNode.toSorted((a, b) => createdMs(a.task) - createdMs(b.task)).at(-1);
    const node = last && tx.get('node', last.task.nodeId);
    if (last === undefined || node === undefined) return [];
    const [record] = dataOfTask(tx, last.task);
    return [
      {
        id: `members:${key}`,
        severity: 'warning',
        code: 'members-share-node',
        subject: nameOf(last.service),
        what: `${listOf(onSameNode.map(({ name }) => name).sort())} are members of ${memberOf(service)}, and share ${nodeName(node)}`,
        why: 'the loss of that node would stop them together',
        ...remedy(
          record === undefined
            ? argv`swarmctl service restart ${nameOf(last.service)}`
            : argv`swarmctl data move ${record.volume} --to NODE`,
        ),
        sinceMs: createdMs(last.task),
        serviceId: last.service.id,
      },
    ];
  });
}
