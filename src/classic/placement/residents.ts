import { cached } from '../../base/index.js';
import {
  partsOf,
  withoutSlash,
  type ContainerConfig,
  type ContainerRecord,
  type EngineView,
  type HostConfig,
  type PortBindings,
} from '../model/index.js';
import type { Pattern } from './pattern.js';
import { exposedPorts, occupiedPorts, portUse, type PortUse } from './ports.js';
import { cpusOfShares } from './resources.js';

/** What placement needs to know about a container that is on an engine or being created there. */
export interface Resident {
  /** Empty while it is being created. */
  readonly id: string;
  readonly names: readonly string[];
  readonly swarmId: string;
  readonly summary: { readonly Labels: Readonly<Record<string, string>> | null };
  readonly details: {
    readonly Config: ContainerConfig;
    readonly HostConfig: HostConfig;
    readonly NetworkSettings: { readonly Ports?: PortBindings | null };
  };
}

/** Maximum number of cached results of patterns per set of containers. */
const ANSWERS_MAX = 1000;
const SHORT_ID_LENGTH = 12;

const ofContainers = cached((part: ReadonlyMap<string, ContainerRecord>) => new Residents([...part.values()]));

/** The containers of an engine in a few parts. Each part is indexed only once, until it changes. */
export function residentsOf({ containers }: Pick<EngineView, 'containers'>): readonly Residents[] {
  return partsOf(containers)
    .filter((part, at) => at === 0 || part.size > 0)
    .map(ofContainers);
}

/** Containers of one engine, with indexes that are built on first use. */
export class Residents {
  private readonly answers = new Map<string, boolean>();
  private readonly valuesOfLabels = new Map<string, ReadonlySet<string>>();
  private names: ReadonlySet<string> | undefined;
  private ids: ReadonlyMap<string, string> | undefined;
  private memory: number | undefined;
  private cpus: { readonly realCpus: number; readonly sum: number } | undefined;
  private published: PortUse | undefined;
  private exposed: PortUse | undefined;

  constructor(private readonly all: readonly Resident[]) {}

  get memoryBytes(): number {
    return (this.memory ??= this.all.reduce((sum, { details }) => sum + (details.HostConfig.Memory ?? 0), 0));
  }

  /** Processors reserved by CPU shares, on an engine with this number of processors. */
  reservedCpus(engine: Pick<EngineView, 'realCpus'>): number {
    if (this.cpus?.realCpus !== engine.realCpus) {
      const sum = this.all.reduce(
        (sum, { details }) => sum + cpusOfShares(details.HostConfig.CpuShares ?? 0, engine),
        0,
      );
      this.cpus = { realCpus: engine.realCpus, sum };
    }
    return this.cpus.sum;
  }

  /** Host ports that are published for containers. */
  get publishedPorts(): PortUse {
    return (this.published ??= portUse(
      this.all.flatMap(({ details }) => occupiedPorts(details.HostConfig, details.NetworkSettings.Ports)),
    ));
  }

  /** Ports of containers in the host's network. */
  get exposedPorts(): PortUse {
    return (this.exposed ??= portUse(
      this.all.flatMap(({ details }) => exposedPorts(details.Config, details.HostConfig)),
    ));
  }

  /** By name, or by an id or swarm id that is complete or has 12 digits. */
  has(text: string): boolean {
    this.names ??= new Set(this.all.flatMap(({ names }) => names.map(withoutSlash)));
    return this.names.has(withoutSlash(text)) || this.hasId(text);
  }

  hasId(text: string): boolean {
    this.ids ??= new Map(
      this.all.flatMap(({ id, swarmId }) =>
        [id, swarmId].filter((id) => id !== '').map((id) => [id.slice(0, SHORT_ID_LENGTH), id] as const),
      ),
    );
    const id = this.ids.get(text.slice(0, SHORT_ID_LENGTH));
    return id !== undefined && (text.length === SHORT_ID_LENGTH || text === id);
  }

  /** Whether exactly one container has an id or swarm id with this prefix. */
  hasIdPrefix(text: string): boolean {
    if (!/^[0-9a-f]+$/.test(text)) return false;
    return this.all.filter(({ id, swarmId }) => id.startsWith(text) || swarmId.startsWith(text)).length === 1;
  }

  /** Whether a container has a matching name or id. */
  someNamed(pattern: Pattern): boolean {
    if (this.has(pattern.text)) return true;
    if (pattern.isPlain) return false;
    return this.answer(`name ${pattern.text}`, () => {
      const isForIds = mayMeanIds(pattern.text);
      return this.all.some(
        ({ id, swarmId, names: [name] }) =>
          (name !== undefined && pattern.matches(withoutSlash(name))) ||
          (isForIds && (pattern.matches(id) || pattern.matches(swarmId))),
      );
    });
  }

  /** Whether a container has a label with a matching value. A missing label counts as empty text. */
  someLabelled(key: string, pattern: Pattern): boolean {
    let values = this.valuesOfLabels.get(key);
    if (values === undefined) {
      values = new Set(this.all.map(({ summary }) => summary.Labels?.[key] ?? ''));
      if (this.valuesOfLabels.size >= ANSWERS_MAX) this.valuesOfLabels.clear();
      this.valuesOfLabels.set(key, values);
    }
    if (pattern.isPlain) return values.has(pattern.text);
    return this.answer(`label ${key} ${pattern.text}`, () => [...values].some((value) => pattern.matches(value)));
  }

  private answer(question: string, find: () => boolean): boolean {
    const known = this.answers.get(question);
    if (known !== undefined) return known;
    const answer = find();
    if (this.answers.size >= ANSWERS_MAX) this.answers.clear();
    this.answers.set(question, answer);
    return answer;
  }
}

/**
 * Whether a pattern can refer to ids. Otherwise `db*` would match every container whose id starts with these digits:
 * one in 256.
 */
export function mayMeanIds(text: string): boolean {
  return /[0-9a-f]{6}/.test(text);
}
