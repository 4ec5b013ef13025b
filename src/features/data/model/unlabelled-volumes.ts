// A deployment gives a Compose service the label `com.swarmkit.data` only if all its volumes can stay on one node. So a
// service that is spread over nodes lacks the label, and so does a service with a volume whose name changes with the
// node or the task. Such a service may still have volumes that exist on only one node. This file finds those volumes,
// so that they get data records too.
import type { Service } from '../../../api/index.js';
import { asksToKeepFiles } from './kept-volumes.js';
import { isPerSlot, sourcesWith, staysWithData, volumePattern, volumePatterns } from './local-volumes.js';

type Declared = Pick<Service, 'id' | 'spec'>;

/** The name patterns of the volumes that get a data record although the service lacks the label `com.swarmkit.data`. */
export function unlabelledPatterns(service: Declared): readonly string[] {
  const { id, spec } = service;
  if (spec?.mode.case !== 'replicated' || !asksToKeepFiles(spec.annotations) || !cannotHaveLabel(service)) return [];
  const patternsOf = (storage: 'plain' | 'fixed' | 'bound') =>
    sourcesWith(spec.task, storage).flatMap((source) => volumePattern(source, id, spec.annotations) ?? []);
  const plain = patternsOf('plain').filter((pattern) => !hasCopyOnEachNode(service, pattern));
  // A volume with driver options needs a record only if each slot has its own. If all replicas use one name, the
  // options may lead to the same files on every node.
  const withOptions = [...patternsOf('fixed'), ...patternsOf('bound')].filter(isPerSlot);
  return [...plain, ...withOptions];
}

/** Whether the service's tasks run on several nodes and all mount this name, so that each node has its own volume. */
export function hasCopyOnEachNode(service: Declared, volume: string): boolean {
  const mode = service.spec?.mode;
  const hasOneTask = mode?.case === 'replicated' && mode.value.replicas <= 1n;
  return !hasOneTask && !isPerSlot(volume) && cannotHaveLabel(service) && volumePatterns(service).includes(volume);
}

/** The volumes of which each of the service's nodes has its own copy, if the service wants to keep their files. */
export function spreadVolumes(service: Declared): readonly string[] {
  const { id, spec } = service;
  if (spec?.mode.case !== 'replicated' || !asksToKeepFiles(spec.annotations)) return [];
  return sourcesWith(spec.task, 'plain')
    .flatMap((source) => volumePattern(source, id, spec.annotations) ?? [])
    .filter((pattern) => hasCopyOnEachNode(service, pattern));
}

/**
 * Whether the service is meant to run on several nodes, and lacks the label `com.swarmkit.data`. It is so if it is
 * global, limits its replicas per node, or has a placement preference.
 */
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
