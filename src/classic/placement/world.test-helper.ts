import { SeededRandom } from '../../sim/index.js';
import type { ContainerRecord, EngineView, HostConfig, ImageRecord, PortBindings } from '../model/index.js';
import { place } from './place.js';
import { readPlacement } from './request.js';
import { FILTERS, type PendingContainer, type PlacementRequest, type PlacementWorld } from './types.js';

export const GIB = 2 ** 30;

/** What a test specifies of an engine. The defaults are a healthy one with 4 processors and 8 GiB. */
export interface EngineSketch {
  readonly labels?: Readonly<Record<string, string>>;
  readonly containers?: readonly ContainerRecord[];
  readonly images?: readonly Partial<ImageRecord>[];
  readonly cpus?: number;
  readonly memoryBytes?: number;
  readonly health?: number;
  readonly state?: EngineView['state'];
  readonly isInService?: boolean;
}

export function engine(name: string, sketch: EngineSketch = {}): EngineView {
  const { labels = {}, containers = [], images = [], cpus = 4, memoryBytes = 8 * GIB, health = 100 } = sketch;
  return {
    addr: `${name}:2375`,
    id: `ID-OF-${name}|${name}:2375`,
    name,
    ip: '127.0.0.1',
    version: '20.10.24',
    apiRange: { newest: '1.41', oldest: '1.12', isExperimental: false },
    state: sketch.state ?? (health > 0 ? 'healthy' : 'unhealthy'),
    health,
    isInService: sketch.isInService ?? true,
    labels: new Map(Object.entries(labels)),
    cpus,
    realCpus: cpus,
    memoryBytes,
    realMemoryBytes: memoryBytes,
    containers: new Map(containers.map((container) => [container.id, container])),
    images: images.map((image) => ({
      Id: '',
      RepoTags: null,
      RepoDigests: null,
      ParentId: '',
      Created: 0,
      Size: 0,
      Labels: null,
      ...image,
    })),
    networks: [],
    volumes: [],
    error: '',
    updatedAtMs: 0,
  };
}

export interface ContainerSketch {
  readonly id?: string;
  readonly swarmId?: string;
  readonly labels?: Readonly<Record<string, string>>;
  readonly hostConfig?: HostConfig;
  /** The ports that the engine assigned. */
  readonly ports?: PortBindings;
  readonly exposed?: readonly string[];
}

export function container(name: string, sketch: ContainerSketch = {}): ContainerRecord {
  const { labels = {}, exposed = [], hostConfig = {}, swarmId = '' } = sketch;
  const id = sketch.id ?? Buffer.from(name.padEnd(32, '\0')).toString('hex');
  const config = {
    Image: 'busybox',
    Labels: labels,
    ExposedPorts: Object.fromEntries(exposed.map((port) => [port, {}])),
  };
  return {
    id,
    names: [`/${name}`],
    swarmId,
    summary: {
      Id: id,
      Names: [`/${name}`],
      Image: 'busybox',
      ImageID: '',
      Command: '',
      Created: 0,
      Ports: [],
      Labels: labels,
      State: 'running',
      Status: '',
    },
    details: {
      State: {
        Status: 'running',
        Running: true,
        Paused: false,
        Restarting: false,
        Dead: false,
        ExitCode: 0,
        StartedAt: '',
        FinishedAt: '',
      },
      Config: config,
      HostConfig: hostConfig,
      NetworkSettings: { Ports: sketch.ports ?? {} },
    },
  };
}

/** The request of a `docker run` with these rules, written as after `-e`. */
export function ask(rules: readonly string[] = [], hostConfig: HostConfig = {}, name = ''): PlacementRequest {
  return readPlacement(name, { Image: 'busybox', Env: rules }, hostConfig);
}

export function world(engines: readonly EngineView[], more: Partial<PlacementWorld> = {}): PlacementWorld {
  return { engines, pending: [], strategy: 'spread', filters: FILTERS, random: new SeededRandom(1), ...more };
}

/** Names of the engines that would take the container, sorted. */
export function places(request: PlacementRequest, engines: readonly EngineView[]): readonly string[] {
  return place(request, world(engines))
    .map(({ name }) => name)
    .sort();
}

/** Places containers that are all created at the same time; undefined for one that fits nowhere. */
export function placeAtOnce(
  requests: readonly PlacementRequest[],
  around: PlacementWorld,
): readonly (string | undefined)[] {
  const pending: PendingContainer[] = [...around.pending];
  return requests.map((request, at) => {
    try {
      const [best] = place(request, { ...around, pending });
      if (best === undefined) return undefined;
      pending.push({ request, swarmId: `pending${at}`.padEnd(64, '0'), engineAddr: best.addr });
      return best.name;
    } catch {
      return undefined;
    }
  });
}
