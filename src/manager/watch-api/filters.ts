import {
  taskName,
  refersToNetwork,
  serviceNetworks,
  type Annotations,
  type SelectBy,
  type Task,
  type TaskSpec,
} from '../../api/index.js';
import { invalid } from '../../base/index.js';
import type { Objects, TableName } from '../../store/index.js';

/** Any object of the store. */
export type WatchedObject = Objects[TableName];

/** Whether an object passes a filter. */
export type Check = (object: WatchedObject) => boolean;

type FilterCase = Exclude<SelectBy['By']['case'], undefined>;

/** What each filter selects by. An entry may have only one filter of each kind. */
const FAMILIES: Readonly<Record<FilterCase, readonly string[]>> = {
  id: ['id'],
  idPrefix: ['id'],
  name: ['name'],
  namePrefix: ['name'],
  custom: ['custom'],
  customPrefix: ['custom'],
  serviceId: ['service'],
  nodeId: ['node'],
  slot: ['service', 'slot'],
  desiredState: ['desired state'],
  role: ['role'],
  membership: ['membership'],
  referencedNetworkId: ['network'],
  referencedSecretId: ['secret'],
  referencedConfigId: ['config'],
  kind: ['kind'],
};

const OF_ALL: readonly FilterCase[] = ['id', 'idPrefix', 'name', 'namePrefix', 'custom', 'customPrefix'];
const OF_REFERENCES: readonly FilterCase[] = ['referencedNetworkId', 'referencedSecretId', 'referencedConfigId'];

/** Filters that a table supports besides the common ones. Source: SwarmKit, `api/watch.proto`. */
const OF_TABLE: Partial<Record<TableName, readonly FilterCase[]>> = {
  node: ['role', 'membership'],
  service: OF_REFERENCES,
  task: ['serviceId', 'nodeId', 'slot', 'desiredState', ...OF_REFERENCES],
  resource: ['kind'],
};

/** One check for each filter. @throws SwarmError InvalidArgument. */
export function checksOf(table: TableName, filters: readonly SelectBy[]): readonly Check[] {
  const families = new Set<string>();
  return filters.map(({ By: by }) => {
    if (by.case === undefined) throw invalid('filter: must say what to select by');
    if (!OF_ALL.includes(by.case) && OF_TABLE[table]?.includes(by.case) !== true) {
      const allowed = [...OF_ALL, ...(OF_TABLE[table] ?? [])].map(protoName).join(', ');
      throw invalid(`filter ${protoName(by.case)}: not for objects of kind ${table}; those are selected by ${allowed}`);
    }
    for (const family of FAMILIES[by.case]) {
      if (families.has(family)) throw invalid('conflicting filters specified');
      families.add(family);
    }
    return checkOf(by);
  });
}

function checkOf(by: Exclude<SelectBy['By'], { case: undefined }>): Check {
  switch (by.case) {
    case 'id':
      return ({ id }) => id === by.value;
    case 'idPrefix':
      return ({ id }) => id.startsWith(by.value);
    case 'name':
      return (object) => nameOf(object) === by.value;
    case 'namePrefix':
      return (object) => nameOf(object)?.startsWith(by.value) === true;
    case 'custom':
      return hasIndex(by.value.index, (value) => value === by.value.value);
    case 'customPrefix':
      return hasIndex(by.value.index, (value) => value.startsWith(by.value.value));
    case 'role':
      return (object) => isOf('Node', object) && object.role === by.value;
    case 'membership':
      return (object) => isOf('Node', object) && (object.spec?.membership ?? 0) === by.value;
    case 'kind':
      return (object) => isOf('Resource', object) && object.kind === by.value;
    case 'referencedNetworkId':
      return usesNetwork(by.value);
    case 'referencedSecretId':
      return ofContainer(({ secrets }) => secrets.some(({ secretId }) => secretId === by.value));
    case 'referencedConfigId':
      return ofContainer(({ configs }) => configs.some(({ configId }) => configId === by.value));
    case 'serviceId':
    case 'nodeId':
    case 'slot':
    case 'desiredState':
      return checkOfTask(by);
  }
}

type TaskFilter = Extract<SelectBy['By'], { case: 'serviceId' | 'nodeId' | 'slot' | 'desiredState' }>;

function checkOfTask(by: TaskFilter): Check {
  const ofTask =
    (check: (task: Task) => boolean): Check =>
    (object) =>
      isOf('Task', object) && check(object);
  switch (by.case) {
    case 'serviceId':
      return ofTask(({ serviceId }) => serviceId === by.value);
    case 'nodeId':
      return ofTask(({ nodeId }) => nodeId === by.value);
    case 'slot':
      return ofTask(({ serviceId, slot }) => serviceId === by.value.serviceId && slot === by.value.slot);
    case 'desiredState':
      return ofTask(({ desiredState }) => desiredState === by.value);
  }
}

interface ByTypeName {
  readonly Node: Objects['node'];
  readonly Service: Objects['service'];
  readonly Task: Objects['task'];
  readonly Resource: Objects['resource'];
  readonly Extension: Objects['extension'];
}

function isOf<T extends keyof ByTypeName>(type: T, object: WatchedObject): object is ByTypeName[T] {
  return object.$typeName === `docker.swarmkit.v1.${type}`;
}

function annotationsOf(object: WatchedObject): Annotations | undefined {
  if (isOf('Task', object) || isOf('Resource', object) || isOf('Extension', object)) return object.annotations;
  return object.spec?.annotations;
}

/** The name that users know; for nodes, the hostname. */
function nameOf(object: WatchedObject): string | undefined {
  if (isOf('Node', object)) return object.description?.hostname;
  return isOf('Task', object) ? taskName(object) : (annotationsOf(object)?.name ?? '');
}

function hasIndex(key: string, matches: (value: string) => boolean): Check {
  return (object) => annotationsOf(object)?.indices.some((entry) => entry.key === key && matches(entry.val)) === true;
}

function usesNetwork(id: string): Check {
  return (object) =>
    isOf('Service', object)
      ? serviceNetworks(object.spec).some(({ target }) => target === id)
      : isOf('Task', object) && refersToNetwork(object, id);
}

function ofSpec(check: (spec: TaskSpec) => boolean): Check {
  return (object) => {
    const spec = isOf('Task', object) ? object.spec : isOf('Service', object) ? object.spec?.task : undefined;
    return spec !== undefined && check(spec);
  };
}

type ContainerSpec = Extract<TaskSpec['runtime'], { case: 'container' }>['value'];

function ofContainer(check: (spec: ContainerSpec) => boolean): Check {
  return ofSpec(({ runtime }) => runtime.case === 'container' && check(runtime.value));
}

function protoName(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}
