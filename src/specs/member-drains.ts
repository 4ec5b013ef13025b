import { isDrained, nameOf, nodeName, stackOf, type Node, type Service } from '../api/index.js';
import { argv, commandLine, listOf, refusal } from '../base/index.js';
import { by, type ReadTransaction } from '../store/index.js';
import { hasMajority, healthWords, membersWith, objectsIn, type Member } from './member-health.js';
import { hasMajorityWithout, isRunning, objectionTo } from './member-rule.js';
import { memberKeyOf, memberOf } from './members.js';

/**
 * Refuses to drain a node at once, as stock's clients do, if a replicated group would lose its majority. A safe drain
 * needs no refusal, because it waits for the other members.
 */
export function checkMajorities(tx: ReadTransaction, old: Node, node: Node): void {
  if (!isDrained(node) || isDrained(old)) return;
  const services = tx.find('service', by.all()).filter((service) => memberOf(service) !== undefined);
  for (const service of new Map(services.map((one) => [memberKeyOf(one), one])).values()) {
    const members = membersWith(service, objectsIn(tx));
    const stops = members.filter((member) => isRunning(member) && member.nodeId === node.id);
    if (!hasMajority(members) || hasMajorityWithout(stops, members)) continue;
    // The rule lets a group of one or two stop a member.
    if (objectionTo({ stops, staysStopped: true }, members) === undefined) continue;
    throw refusal(majorityText(service, members, stops, nodeName(node)));
  }
}

function majorityText(service: Service, members: readonly Member[], stops: readonly Member[], node: string): string {
  const stack = stackOf(service.spec);
  const zeros = [...new Set(members.map((member) => `${nameOf(member.service)}=0`))].sort();
  const stop = stack === undefined ? argv`swarmctl service scale ${zeros}` : argv`swarmctl stack stop ${stack}`;
  const keep =
    stops.length > 1
      ? `move them one at a time with ${commandLine(argv`swarmctl node drain ${node} --move-data`)}`
      : `${commandLine(argv`swarmctl node drain ${node}`)} waits for the others`;
  return (
    `${healthWords(service, members)}, and a drain of ${node} would take their majority by stopping ` +
    `${listOf(stops.map(({ name }) => name))}: ${keep}; to stop the whole group, first run ${commandLine(stop)}`
  );
}
