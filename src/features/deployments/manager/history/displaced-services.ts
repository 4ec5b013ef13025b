import { isJob, PortConfig_PublishMode, type Service } from '../../../../api/index.js';
import { writableMounts } from '../../../../specs/replaced-mounts.js';
import { looksRenamed } from '../../../data/model/index.js';
import { publishedPorts } from '../../../ports/model/index.js';
import { hostsOf, routeKey } from '../../../proxy/model/labels.js';
import type { RollbackChanges } from './stack-revision.js';

/**
 * Pairs each added service with a restored one whose port, domain or volume it has taken, as after a rename. One that
 * writes to files of its own is left out, because no service would serve those afterwards.
 */
export function displacedBy(restored: readonly Service[], added: readonly Service[]): RollbackChanges['changed'] {
  return added
    .filter((now) => !isJob(now))
    .flatMap((now) => restored.filter((earlier) => mustYield(now, earlier)).map((earlier) => ({ earlier, now })));
}

function mustYield(now: Service, earlier: Service): boolean {
  const sources = sourcesOf(now);
  if (!sources.every((source) => sourcesOf(earlier).includes(source))) return false;
  const needed = new Set(entrancesOf(earlier));
  return entrancesOf(now).some((one) => needed.has(one)) || sources.some((one) => looksRenamed(earlier, now, one));
}

function sourcesOf({ spec }: Service): readonly string[] {
  return writableMounts(spec).map(({ source }) => source);
}

function entrancesOf({ spec }: Service): readonly string[] {
  if (spec === undefined) return [];
  const { INGRESS, HOST } = PortConfig_PublishMode;
  return [...publishedPorts(spec, INGRESS), ...publishedPorts(spec, HOST), ...hostsOf(spec).map(routeKey)];
}
