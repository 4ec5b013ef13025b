import { create, PlacementSchema, type ServiceSpec, type TaskSpec } from '../api/index.js';

/**
 * The prefix of the pin: the constraint that keeps tasks with their data under a stock leader. Those ignore
 * the case of the key, so its spelling can distinguish the pin from a user's constraint. Our leaders ignore pins and
 * follow the records.
 */
const PIN = 'NODE.id==';

/** Id of the node; empty without a pin. */
export function pinOf(spec: TaskSpec | undefined): string {
  return spec?.placement?.constraints.find(isPin)?.slice(PIN.length) ?? '';
}

export function withoutPins(constraints: readonly string[]): readonly string[] {
  return constraints.filter((constraint) => !isPin(constraint));
}

/** The spec with a placement that pins it to the node. An empty id removes the pin. */
export function pinnedTask(spec: TaskSpec, nodeId: string): TaskSpec {
  const placement = spec.placement ?? create(PlacementSchema);
  const constraints = [...withoutPins(placement.constraints), ...(nodeId === '' ? [] : [PIN + nodeId])];
  return { ...spec, placement: { ...placement, constraints } };
}

/** Returns the same object if it has that pin already. */
export function pinned(spec: ServiceSpec, nodeId: string): ServiceSpec {
  return spec.task === undefined || pinOf(spec.task) === nodeId
    ? spec
    : { ...spec, task: pinnedTask(spec.task, nodeId) };
}

export function unpinned(spec: ServiceSpec): ServiceSpec {
  return pinned(spec, '');
}

function isPin(constraint: string): boolean {
  return constraint.startsWith(PIN);
}
