import { containerLabelsOf, parseSwitch, type ServiceSpec } from '../api/index.js';
import { Code, SwarmError } from '../base/index.js';
import { checkDataLabel, DATA_LABEL, DATA_SHARED_LABEL } from '../features/data/model/index.js';
import {
  DEVICES_LABEL,
  GPUS_LABEL,
  parseDevices,
  parseGpus,
  parsePrivileged,
  PRIVILEGED_LABEL,
} from '../features/devices/model/index.js';
import { checkClientIp, checkPrivatePorts, CLIENT_IP_LABEL, PUBLISH_LABEL } from '../features/ports/model/index.js';
import { AFTER_LABEL, checkRestartLabel, parseAfter, RESTART_LABEL } from '../features/start-order/model/index.js';

/** A label that managers check when a service is written. */
export interface LabelRule {
  readonly label: string;
  /** Labels that change the container belong to it, so that a change replaces the tasks. */
  readonly place: 'service' | 'container';
  /** Throws `wrongLabel` for a wrong value. Returns false for one that asks for nothing. */
  readonly check: (value: string, spec: ServiceSpec) => unknown;
  /** What happens to the service while a stock or older manager leads. Absent if nothing does. */
  readonly loss?: string;
}

export const LABEL_RULES: readonly LabelRule[] = [
  {
    label: AFTER_LABEL,
    place: 'service',
    check: (value) => parseAfter(value).length > 0,
    loss: 'new tasks start without waiting',
  },
  {
    label: DATA_LABEL,
    place: 'service',
    check: checkDataLabel,
    loss: 'tasks may start without their data after a deployment, or if the replicas have volumes on several nodes',
  },
  { label: DATA_SHARED_LABEL, place: 'service', check: (value) => parseSwitch(DATA_SHARED_LABEL, value) },
  { label: RESTART_LABEL, place: 'service', check: checkRestartLabel },
  {
    label: PUBLISH_LABEL,
    place: 'container',
    check: checkPrivatePorts,
    loss: 'tasks may go to nodes that do not publish their private ports, or where these are taken',
  },
  {
    label: CLIENT_IP_LABEL,
    place: 'container',
    check: checkClientIp,
    loss: 'tasks may go to nodes where they do not see the addresses of clients',
  },
  {
    label: DEVICES_LABEL,
    place: 'container',
    check: (value) => parseDevices(value).length > 0,
    loss: 'tasks may go to nodes without their devices',
  },
  {
    label: GPUS_LABEL,
    place: 'container',
    check: (value) => parseGpus(value) !== 0,
    loss: 'new tasks may get no GPUs',
  },
  {
    label: PRIVILEGED_LABEL,
    place: 'container',
    check: parsePrivileged,
    loss: 'tasks may go to nodes that do not run them privileged',
  },
];

/** How users give a label its place. */
export const LABEL_PLACES = {
  service: 'on the service, with deploy.labels in a stack file or --label',
  container: 'on the container, with labels (not deploy.labels) in a stack file or --container-label',
} as const;

/**
 * Whether the spec asks for something with the rule's label. A copy in the other place does no harm: stack files often
 * share one block of labels.
 * @throws InvalidArgument for a wrong value or place.
 */
export function usesLabel({ label, place, check }: LabelRule, spec: ServiceSpec | undefined): boolean {
  if (spec === undefined) return false;
  const [ofService, ofContainer] = [spec.annotations?.labels[label], containerLabelsOf(spec.task)[label]];
  const [value, misplaced] = place === 'service' ? [ofService, ofContainer] : [ofContainer, ofService];
  if (misplaced !== undefined && misplaced !== value) {
    throw new SwarmError(Code.INVALID_ARGUMENT, `label ${label} is in the wrong place: put it ${LABEL_PLACES[place]}`);
  }
  return value !== undefined && check(value, spec) !== false;
}
