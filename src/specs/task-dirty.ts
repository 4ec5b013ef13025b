import { createRegistry, equals } from '@bufbuild/protobuf';

import {
  EndpointSpecSchema,
  isRunnable,
  nodeMatches,
  parseConstraints,
  PlacementSchema,
  TaskSpecSchema,
  TaskState,
  taskState,
  type Constraint,
  type EndpointSpec,
  type Node,
  type Placement,
  type Service,
  type Task,
  type TaskSpec,
} from '../api/index.js';
import { cached, cachedIfFrozen, compareTexts, isSwarmError } from '../base/index.js';
import { pinnedTask, pinOf, withoutPins } from './data-pin.js';
import { keptMountsOf, withKeptMounts } from './kept-mounts.js';
import { meetsNeeds, needsOf } from './needs.js';

/** How a task's spec differs from its service's. */
interface SpecDifference {
  readonly equal: boolean;
  readonly equalButPlacement: boolean;
  readonly equalButPullOptions: boolean;
}

/** Also compares fields of newer versions. */
const STRICT = { registry: createRegistry(), unknown: true };

const EQUAL: SpecDifference = { equal: true, equalButPlacement: false, equalButPullOptions: true };

/** Stored specs are compared again and again while a deployment runs. */
const storedComparer = cachedIfFrozen((wanted: TaskSpec) =>
  cachedIfFrozen((actual: TaskSpec) => compare(wanted, actual)),
);

/**
 * Tells which tasks no longer match their service. The tasks of one version share one spec object, so each pair of
 * specs is compared only once.
 */
export class DirtyCheck {
  readonly #comparer = cached((wanted: TaskSpec) => cached(storedComparer(wanted)));
  readonly #constraints = new WeakMap<Placement, readonly Constraint[]>();

  /**
   * Whether the task must be replaced to match its service. One with another spec version than the service's
   * must have the same endpoint spec, and may differ in only one of these:
   * - the placement, if its node satisfies the new one;
   * - the pull options, if its image has been pulled.
   */
  isDirty(service: Service, task: Task, node: Node | undefined): boolean {
    // Going back to the task's own spec also brings back constraints that its node may have stopped meeting.
    if (task.adoptedPlacement && isRunnable(task) && node && !this.placementFits(service.spec?.task, node)) return true;
    if (isOfCurrentVersion(service, task)) return false;
    const difference = this.#difference(service.spec?.task, task.spec);
    const specMatches =
      (imagePulled(task) ? difference.equalButPullOptions : difference.equal) ||
      (difference.equalButPlacement && this.fits(service, node));
    return !specMatches || !sameEndpoint(service.spec?.endpoint, task);
  }

  /** Whether the service's constraints allow the node, and the node has the abilities that its tasks need. */
  fits(service: Service, node: Node | undefined): boolean {
    const spec = service.spec?.task;
    return node !== undefined && this.placementFits(spec, node) && meetsNeeds(needsOf(spec), node);
  }

  /** Whether the constraints of a spec allow the node. */
  placementFits(spec: TaskSpec | undefined, node: Node): boolean {
    const placement = spec?.placement;
    if (placement === undefined || placement.constraints.length === 0) return true;
    const constraints = this.#constraints.get(placement) ?? parseOrNone(withoutPins(placement.constraints));
    this.#constraints.set(placement, constraints);
    return nodeMatches(constraints, node);
  }

  #difference(wanted: TaskSpec | undefined, actual: TaskSpec | undefined): SpecDifference {
    if (wanted === actual) return EQUAL;
    if (wanted === undefined || actual === undefined) {
      return { equal: false, equalButPlacement: false, equalButPullOptions: false };
    }
    return this.#comparer(wanted)(actual);
  }
}

/** The task's spec, with the constraints that bind the task now. */
export function bindingSpec({ spec, adoptedPlacement }: Task): TaskSpec | undefined {
  return spec && adoptedPlacement ? { ...spec, placement: adoptedPlacement } : spec;
}

export function sameConstraints(one: TaskSpec | undefined, other: TaskSpec | undefined): boolean {
  const text = (spec: TaskSpec | undefined): string => withoutPins(spec?.placement?.constraints ?? []).join();
  return one?.placement === other?.placement || text(one) === text(other);
}

/** Like {@link equalTaskSpecs}, but the order of the mounts does not count. */
export function sameTaskSpec(one: TaskSpec | undefined, other: TaskSpec | undefined): boolean {
  return one === other || equalTaskSpecs(one && withSortedMounts(one), other && withSortedMounts(other));
}

/** Whether two task specs are equal but for the pin and kept mounts. Cheap for the same object. */
export function equalTaskSpecs(one: TaskSpec | undefined, other: TaskSpec | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  if (pinOf(one) !== pinOf(other)) return equalTaskSpecs(pinnedTask(one, ''), pinnedTask(other, ''));
  return one === other || equals(TaskSpecSchema, withKeptMounts(one, []), withKeptMounts(other, []), STRICT);
}

/** A waiting member of a replicated group compares the same stored specs twice a second. */
const programComparer = cachedIfFrozen((one: TaskSpec) =>
  cachedIfFrozen((other: TaskSpec) => compare({ ...one, placement: other.placement }, other).equalButPullOptions),
);

/** Whether two specs run the same program, ignoring the placement and the registry password. */
export function sameProgram(one: TaskSpec | undefined, other: TaskSpec | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return one === other || programComparer(one)(other);
}

export function sameEndpointSpec(one: EndpointSpec | undefined, other: EndpointSpec | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  return one === other || equals(EndpointSpecSchema, one, other, STRICT);
}

function compare(given: TaskSpec, actual: TaskSpec): SpecDifference {
  if (pinOf(given) !== '' || pinOf(actual) !== '') return compare(pinnedTask(given, ''), pinnedTask(actual, ''));
  if (keptMountsOf(given).length + keptMountsOf(actual).length > 0)
    return compare(withKeptMounts(given, []), withKeptMounts(actual, []));
  return compareExactly(withSortedMounts(given), withSortedMounts(actual));
}

function compareExactly(given: TaskSpec, actual: TaskSpec): SpecDifference {
  if (equals(TaskSpecSchema, given, actual, STRICT)) return EQUAL;
  const wanted = withNamesOf(actual, given);
  if (wanted !== given && equals(TaskSpecSchema, wanted, actual, STRICT)) return EQUAL;
  return {
    equal: false,
    equalButPlacement:
      !samePlacement(wanted.placement, actual.placement) &&
      equals(TaskSpecSchema, { ...wanted, placement: actual.placement }, actual, STRICT),
    equalButPullOptions: equals(TaskSpecSchema, withPullOptionsOf(actual, wanted), actual, STRICT),
  };
}

/** Engines ignore the order of mounts, and `docker service update` changes it without being asked. */
function withSortedMounts(spec: TaskSpec): TaskSpec {
  if (spec.runtime.case !== 'container' || spec.runtime.value.mounts.length < 2) return spec;
  const mounts = spec.runtime.value.mounts.toSorted((a, b) => compareTexts(a.target, b.target));
  return { ...spec, runtime: { case: 'container', value: { ...spec.runtime.value, mounts } } };
}

/**
 * The wanted spec with the actual names of secrets and configs. A renamed one has the same data, and containers do not
 * see the name.
 */
function withNamesOf(actual: TaskSpec, wanted: TaskSpec): TaskSpec {
  if (actual.runtime.case !== 'container' || wanted.runtime.case !== 'container') return wanted;
  const now = wanted.runtime.value;
  const before = actual.runtime.value;
  if (now.secrets.length + now.configs.length === 0) return wanted;
  const secretNames = new Map(before.secrets.map(({ secretId, secretName }) => [secretId, secretName]));
  const configNames = new Map(before.configs.map(({ configId, configName }) => [configId, configName]));
  const value = {
    ...now,
    secrets: now.secrets.map((each) => ({ ...each, secretName: secretNames.get(each.secretId) ?? each.secretName })),
    configs: now.configs.map((each) => ({ ...each, configName: configNames.get(each.configId) ?? each.configName })),
  };
  return { ...wanted, runtime: { case: 'container', value } };
}

function samePlacement(left: Placement | undefined, right: Placement | undefined): boolean {
  if (left === undefined || right === undefined) return left === right;
  return equals(PlacementSchema, left, right, STRICT);
}

function withPullOptionsOf(actual: TaskSpec, wanted: TaskSpec): TaskSpec {
  if (actual.runtime.case !== 'container' || wanted.runtime.case !== 'container') return wanted;
  const value = { ...wanted.runtime.value, pullOptions: actual.runtime.value.pullOptions };
  return { ...wanted, runtime: { case: 'container', value } };
}

/** Whether the task was created for the service's current spec. */
export function isOfCurrentVersion(service: Service, task: Task): boolean {
  return (
    service.specVersion !== undefined &&
    task.specVersion !== undefined &&
    service.specVersion.index === task.specVersion.index
  );
}

function imagePulled(task: Task): boolean {
  const state = taskState(task);
  return task.desiredState <= TaskState.RUNNING && state >= TaskState.READY && state <= TaskState.RUNNING;
}

function sameEndpoint(wanted: EndpointSpec | undefined, task: Task): boolean {
  return task.endpoint === undefined || sameEndpointSpec(wanted, task.endpoint.spec);
}

// Parses constraints. They were validated with the service, but perhaps by another version, so invalid ones are
// ignored, as in SwarmKit.
function parseOrNone(expressions: readonly string[]): readonly Constraint[] {
  try {
    return parseConstraints(expressions);
  } catch (error) {
    if (isSwarmError(error)) return [];
    throw error;
  }
}
