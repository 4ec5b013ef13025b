import { UpdateConfig_UpdateOrder, wrongLabel, type ServiceSpec } from '../../../api/index.js';
import { DATA_LABEL } from './labels.js';
import { isPerSlot, localVolumeSources, sourcesWith, staysWithData, volumePattern } from './local-volumes.js';

/** @throws InvalidArgument unless the tasks of this service can stay with their volumes. */
export function checkDataLabel(value: string, spec: ServiceSpec): void {
  if (!staysWithData(spec)) throw wrongLabel(DATA_LABEL, value, 'must be stay', 'stay');
  const problem = problemOf(spec);
  if (problem !== undefined) throw wrongLabel(DATA_LABEL, value, problem, '');
}

export function dataWarning(spec: ServiceSpec | undefined): string | undefined {
  const orders = [spec?.update?.order, spec?.rollback?.order];
  if (!staysWithData(spec) || !orders.includes(UpdateConfig_UpdateOrder.START_FIRST)) return undefined;
  return `label ${DATA_LABEL}: with the order start-first, two tasks share the files for a while: use stop-first`;
}

function problemOf({ mode, task, annotations }: ServiceSpec): string | undefined {
  if (mode.case === 'global' || mode.case === 'globalJob') {
    return 'the tasks of a global service never change their node: remove the label';
  }
  const plain = sourcesWith(task, 'plain');
  const sources = plain.length > 0 ? plain : localVolumeSources(task);
  if (sources.length === 0) {
    return 'the service mounts no named volume that lies on its node: add one such as pg:/data, or remove the label';
  }
  const changing = sources.find((source) => volumePattern(source, 'id', annotations) === undefined);
  if (changing !== undefined) {
    return `volume ${JSON.stringify(changing)} needs a name that stays: letters, digits, _ . - {{.Service.Name}} and {{.Task.Slot}}`;
  }
  if (mode.case !== 'replicatedJob' || !sources.some(isPerSlot)) return undefined;
  return "in a job, {{.Task.Slot}} can be the node's id: take it out of the volume's name";
}
