import { invalid } from '../../base/index.js';
import { Filters } from '../../engine-api/index.js';
import { mountsOf, type ContainerRecord, type Engine, type EngineView, type ImageRecord } from '../model/index.js';
import type { At, Cluster } from '../cluster/types.js';
import { healthWord, stateWord } from './container-status.js';
import { nameTest, type NameTest } from './name-filter.js';
import { filterTest, matchesLabels } from './pattern.js';

const KEYS = [
  'ancestor',
  'before',
  'exited',
  'expose',
  'health',
  'id',
  'is-task',
  'isolation',
  'label',
  'name',
  'network',
  'node',
  'publish',
  'since',
  'status',
  'volume',
];
const STATES = ['created', 'restarting', 'running', 'removing', 'paused', 'exited', 'dead'];
/** Label of containers that belong to services in swarm mode. */
const TASK_LABEL = 'com.docker.swarm.task';

/** Parses the filters of a container list. */
export function readContainerFilters(query: URLSearchParams): Filters {
  const filters = Filters.parse(query, KEYS);
  for (const status of filters.get('status')) {
    if (!STATES.includes(status)) throw invalid(`Invalid filter 'status=${status}'`);
  }
  for (const code of filters.get('exited')) {
    if (!/^-?\d+$/.test(code)) throw invalid(`Invalid filter 'exited=${code}': must be a number`);
  }
  return filters;
}

/** Whether a container passes the filters. */
export type ContainerTest = (container: At<ContainerRecord>) => boolean;

/**
 * Builds the test for a set of filters. `before` and `since` are looked up in the cluster.
 * @throws SwarmError NotFound if they name no container.
 */
export function containerTest(
  filters: Filters,
  cluster: Pick<Cluster, 'container' | 'images' | 'engines'>,
): ContainerTest {
  const ports = (key: string): PortTest | undefined => portTest(key, filters.get(key));
  const tests: readonly (ContainerTest | undefined)[] = [
    filters.has('ancestor') ? ancestorTest(filters.get('ancestor'), cluster) : undefined,
    containerNameTest(nameTest(filters.get('name'), cluster.engines.active)),
    filters.has('volume') ? volumeTest(filters.get('volume')) : undefined,
    filters.has('network') ? networkTest(filters.get('network')) : undefined,
    portsTest(ports('publish'), ({ it }) => publishedPorts(it)),
    portsTest(ports('expose'), ({ it }) => Object.keys(it.details.Config.ExposedPorts ?? {})),
    plainTest(filters),
  ];
  const all = tests.filter((test) => test !== undefined);
  return (container) => all.every((test) => test(container));
}

function plainTest(filters: Filters): ContainerTest {
  const isTask = filters.boolean('is-task');
  const isIdFitting = filterTest(filters.get('id'));
  const allows = (key: string, ...texts: readonly string[]): boolean =>
    !filters.has(key) || filters.get(key).some((value) => texts.includes(value));
  return ({ engine: { view }, it }) => {
    const { State, Config } = it.details;
    const labels = Config.Labels ?? {};
    return (
      isIdFitting(it.id, it.swarmId) &&
      allows('status', stateWord(State)) &&
      allows('node', view.name, view.id) &&
      allows('health', healthWord(State)) &&
      matchesLabels(filters.get('label'), labels) &&
      (isTask === undefined || isTask === Object.hasOwn(labels, TASK_LABEL)) &&
      (!filters.has('exited') || (stateWord(State) === 'exited' && allows('exited', String(State.ExitCode))))
    );
  };
}

/** Matches a container's own name, which comes first, but not the names that links give it. */
function containerNameTest(isFitting: NameTest): ContainerTest {
  return ({ engine: { view }, it: { names } }) => {
    const [name = ''] = names;
    return isFitting(view, name.slice(1), name);
  };
}

function volumeTest(values: readonly string[]): ContainerTest {
  return ({ engine: { view }, it }) =>
    mountsOf(it).some(({ Name, Destination }) =>
      values.some(
        (value) => value === Destination || (Name !== undefined && [Name, `${view.name}/${Name}`].includes(value)),
      ),
    );
}

function networkTest(values: readonly string[]): ContainerTest {
  return ({ engine: { view }, it }) =>
    Object.entries(it.details.NetworkSettings.Networks ?? {}).some(([name, settings]) => {
      const id = (settings?.['NetworkID'] ?? '') as string;
      return values.some(
        (value) => value === name || value === `${view.name}/${name}` || (id !== '' && id.startsWith(value)),
      );
    });
}

/** Matches containers of these images, and of images built from them. */
function ancestorTest(values: readonly string[], cluster: Pick<Cluster, 'images'>): ContainerTest {
  const byEngine = new Map<Engine, Set<string>>();
  for (const { engine, it } of values.flatMap((value) => cluster.images(value))) {
    const ids = byEngine.get(engine) ?? new Set();
    byEngine.set(engine, ids.add(it.Id));
  }
  for (const [{ view }, ids] of byEngine) addDescendants(ids, view);
  return ({ engine, it }) => byEngine.get(engine)?.has(it.summary.ImageID) === true;
}

function addDescendants(ids: Set<string>, { images }: EngineView): void {
  const children = Map.groupBy(images, ({ ParentId }: ImageRecord) => ParentId);
  // Iterating over a set includes entries that are added meanwhile.
  for (const id of ids) for (const { Id } of children.get(id) ?? []) ids.add(Id);
}

type PortTest = (port: string) => boolean;

/** Matches ports given as `80`, `80/tcp` or `8000-8010/udp`. */
function portTest(key: string, values: readonly string[]): PortTest | undefined {
  if (values.length === 0) return undefined;
  const ranges = values.map((value) => {
    const [, first, last = first, protocol = 'tcp'] = /^(\d+)(?:-(\d+))?(?:\/(tcp|udp|sctp))?$/.exec(value) ?? [];
    if (first === undefined)
      throw invalid(`Invalid filter '${key}=${value}': must be a port, or a range, and a protocol`);
    return { first: Number(first), last: Number(last), protocol };
  });
  return (port) => {
    const [number, protocol = 'tcp'] = port.split('/');
    return ranges.some((range) => {
      const isWithin = Number(number) >= range.first && Number(number) <= range.last;
      return isWithin && protocol === range.protocol;
    });
  };
}

function portsTest(
  test: PortTest | undefined,
  portsOf: (container: At<ContainerRecord>) => readonly string[],
): ContainerTest | undefined {
  return test === undefined ? undefined : (container) => portsOf(container).some(test);
}

function publishedPorts({ summary }: ContainerRecord): readonly string[] {
  return summary.Ports.flatMap(({ PublicPort, Type }) => (PublicPort === undefined ? [] : [`${PublicPort}/${Type}`]));
}
