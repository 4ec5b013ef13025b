import { UpdateConfig_UpdateOrder, wrongLabel, type ServiceSpec } from '../../../api/index.js';
import { keptMountsOf } from '../../../specs/kept-mounts.js';
import { FOLDERS_LABEL } from '../../../specs/labels.js';
import { DATA_LABEL, DATA_SHARED_LABEL } from './labels.js';
import {
  isPerSlot,
  isVolumeName,
  localVolumeSources,
  sourcesWith,
  staysWithData,
  volumeInSlot,
  volumePattern,
  volumePatterns,
} from './local-volumes.js';
import { servedFiles } from './servers.js';
import { isLastingWriter } from './volume-handover.js';

/**
 * Checks the label `com.swarmkit.data`.
 * @throws InvalidArgument unless the tasks of this service can stay with their volumes.
 */
export function checkDataLabel(value: string, spec: ServiceSpec): void {
  if (!staysWithData(spec)) throw wrongLabel(DATA_LABEL, value, 'must be stay', 'stay');
  const problem = problemOf(spec);
  if (problem !== undefined) throw wrongLabel(DATA_LABEL, value, problem, '');
}

/** Checks the label `com.swarmkit.folders`, which lists the volumes that hold folders of a Compose project. */
export function checkFoldersLabel(value: string): void {
  if (value.split(',').every(isVolumeName)) return;
  throw wrongLabel(FOLDERS_LABEL, value, 'must be a comma-separated list of volume names', 'shop_folder.data');
}

/** The advice for the problem that {@link overlapOf} describes. */
export const OVERLAP_REMEDY = `use stop-first; or, if the program can share its files, put ${DATA_SHARED_LABEL}: "true" under deploy.labels`;

/**
 * Describes how a start-first update or rollback would let the old and the new task write to a volume that normally has
 * only one writer. Returns undefined if there is no such overlap, or if the service is a database, whose old task
 * always stops first.
 */
export function overlapOf(spec: ServiceSpec | undefined): string | undefined {
  const startFirstIndex = [spec?.update?.order, spec?.rollback?.order].indexOf(UpdateConfig_UpdateOrder.START_FIRST);
  const stays = staysWithData(spec) || keptMountsOf(spec?.task).length > 0;
  if (startFirstIndex < 0 || !stays || spec?.mode.case !== 'replicated') return undefined;
  if (servedFiles(spec) !== undefined) return undefined;
  const service = { id: 'id', spec };
  const hasOneReplica = spec.mode.value.replicas === 1n;
  const volume = volumePatterns(service).find(
    (pattern) => (hasOneReplica || isPerSlot(pattern)) && isLastingWriter(service, volumeInSlot(pattern, 1n)),
  );
  const key = startFirstIndex === 0 ? 'update_config' : 'rollback_config';
  return (
    volume && `${key}.order is start-first, so the old and the new task both write to volume ${volume} for a while`
  );
}

/** The warning for a spec that combines start-first with local volumes, if it needs one. */
export function dataWarning(spec: ServiceSpec | undefined): string | undefined {
  const startsFirst = [spec?.update?.order, spec?.rollback?.order].includes(UpdateConfig_UpdateOrder.START_FIRST);
  const served = startsFirst ? servedFiles(spec)?.database : undefined;
  if (served !== undefined)
    return `old tasks stop first, as the files of ${served.name} allow only one server: remove start-first`;
  const overlap = overlapOf(spec);
  return overlap && `${overlap}: ${OVERLAP_REMEDY}`;
}

/** Why the service cannot have the label `com.swarmkit.data=stay`; undefined if it can. */
function problemOf({ mode, task, annotations }: ServiceSpec): string | undefined {
  if (mode.case === 'global' || mode.case === 'globalJob') {
    return 'the tasks of a global service never change their node: remove the label';
  }
  const plain = sourcesWith(task, 'plain');
  const sources = plain.length > 0 ? plain : localVolumeSources(task);
  if (sources.length === 0) {
    return 'the service mounts no named volume that is local to its node: add one such as pg:/data, or remove the label';
  }
  const changing = sources.find((source) => volumePattern(source, 'id', annotations) === undefined);
  if (changing !== undefined) {
    return `volume ${JSON.stringify(changing)} needs a stable name: letters, digits, _ . - {{.Service.Name}} and {{.Task.Slot}}`;
  }
  if (mode.case !== 'replicatedJob' || !sources.some(isPerSlot)) return undefined;
  return "in a job, {{.Task.Slot}} can be the node's id: take it out of the volume's name";
}
