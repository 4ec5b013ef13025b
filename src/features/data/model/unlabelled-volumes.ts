// A Compose service gets the label `com.swarmkit.data` only if all its volumes can tie it to one node. That leaves out a
// service that is spread over nodes, and one that has a volume whose name changes with the node or the task. Some of
// their volumes still exist only once, and these get records without the label.
import type { Service } from '../../../api/index.js';
import { asksToKeepFiles } from './kept-volumes.js';
import { isPerSlot, sourcesWith, staysWithData, volumePattern, volumePatterns } from './local-volumes.js';

type Declared = Pick<Service, 'id' | 'spec'>;

/** The patterns of the volumes that get a record although the service lacks the label. */
export function unlabelledPatterns(service: Declared): readonly string[] {
  const { id, spec } = service;
  if (spec?.mode.case !== 'replicated' || !asksToKeepFiles(spec.annotations) || !cannotHaveLabel(service)) return [];
  const patternsOf = (storage: 'plain' | 'fixed' | 'bound') =>
    sourcesWith(spec.task, storage).flatMap((source) => volumePattern(source, id, spec.annotations) ?? []);
  const plain = patternsOf('plain').filter((pattern) => !hasCopyOnEachNode(service, pattern));
  // By one name, a volume with options may lead to the same files on every node.
  const withOptions = [...patternsOf('fixed'), ...patternsOf('bound')].filter(isPerSlot);
  return [...plain, ...withOptions];
}

/** Whether the service has tasks for several nodes that all mount the volume by this name. */
export function hasCopyOnEachNode(service: Declared, volume: string): boolean {
  const mode = service.spec?.mode;
  const hasOneTask = mode?.case === 'replicated' && mode.value.replicas <= 1n;
  return !hasOneTask && !isPerSlot(volume) && cannotHaveLabel(service) && volumePatterns(service).includes(volume);
}

/** Whether the service lacks the label, and its placement spreads its tasks over nodes. */
export function isSpread({ spec }: Declared): boolean {
  const { maxReplicas = 0n, preferences = [] } = spec?.task?.placement ?? {};
  const isGlobal = spec?.mode.case === 'global' || spec?.mode.case === 'globalJob';
  return !staysWithData(spec) && (isGlobal || maxReplicas > 0n || preferences.length > 0);
}

function cannotHaveLabel(service: Declared): boolean {
  const { id, spec } = service;
  const isChanging = (source: string): boolean => volumePattern(source, id, spec?.annotations) === undefined;
  return isSpread(service) || (!staysWithData(spec) && sourcesWith(spec?.task, 'plain').some(isChanging));
}
