import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { promisify } from 'node:util';

import { namedResource, resourceKind, type GenericResource, type Task } from '../../../api/index.js';
import { errorText, within, type Clock, type Logger } from '../../../base/index.js';
import { GPU_RESOURCE, GPUS_LABEL, rightsOf } from '../../../features/devices/model/index.js';
import { deviceAbility, GPUS_ABILITY, PRIVILEGED_ABILITY } from '../../../specs/abilities.js';
import { rightsNeeds } from '../../../specs/needs.js';

/** Half the time that the agent waits for a description. */
const LIST_TIMEOUT_MS = 10_000;
/** How long the list of GPUs is cached, because listing them wakes idle ones up. */
const LIST_HOLDS_MS = 300_000;

/** What the flags of this node allow its tasks. */
export interface Allowed {
  /** Paths below /dev. */
  readonly devices: readonly string[];
  readonly gpus: boolean;
  readonly privileged: boolean;
}

/** What this node offers at the moment. */
export interface Granted {
  readonly abilities: readonly string[];
  /** The UUIDs of its GPUs. */
  readonly cards: readonly string[];
}

interface GrantsDeps {
  readonly clock: Clock;
  readonly log: Logger;
  /** Default: the output of `nvidia-smi -L`. */
  readonly listCards?: (signal: AbortSignal) => Promise<string>;
}

/** Devices, GPUs and privileges of this node. It checks each task itself, because a stock leader does not. */
export class Grants {
  #cards: readonly string[] = [];
  #listedMs = -Infinity;
  #failure = '';

  constructor(
    private readonly allowed: Allowed | undefined,
    private readonly deps: GrantsDeps,
  ) {}

  async detect(signal: AbortSignal): Promise<Granted> {
    const isDue = this.#cards.length === 0 || this.deps.clock.monotonicMs() - this.#listedMs >= LIST_HOLDS_MS;
    if (this.allowed?.gpus === true && isDue) await this.#listCards(signal);
    return { abilities: this.#abilities(), cards: this.#cards };
  }

  /** Why the task must not run here. */
  refusal(task: Task): string | undefined {
    const unmet = rightsNeeds(task.spec).find(({ ability }) => !this.#abilities().includes(ability));
    if (unmet !== undefined) return `this node ${unmet.lack}: ${unmet.remedy}`;
    const { gpus } = rightsOf(task.spec);
    if (gpus === 'all' || gpus === 0) return undefined;
    const { length } = cardsOf(task).filter((card) => this.#cards.includes(card));
    if (length === gpus) return undefined;
    return `${GPUS_LABEL} asks for ${gpus}, but the task got ${length} of this node's GPUs; a stock leader assigns none: upgrade or demote it`;
  }

  #abilities(): readonly string[] {
    return [
      ...(this.allowed?.devices ?? []).filter((path) => existsSync(path)).map(deviceAbility),
      ...(this.#cards.length > 0 ? [GPUS_ABILITY] : []),
      ...(this.allowed?.privileged === true ? [PRIVILEGED_ABILITY] : []),
    ];
  }

  /** Keeps the last list if `nvidia-smi` fails. It does so after an upgrade of the driver, while tasks still work. */
  async #listCards(signal: AbortSignal): Promise<void> {
    const { clock, log, listCards = nvidiaList } = this.deps;
    try {
      const text = await within(clock, LIST_TIMEOUT_MS, signal, listCards);
      this.#cards = [...new Set(text.match(/(?<=\(UUID: )GPU-[\w-]+/g))].sort();
      this.#listedMs = clock.monotonicMs();
      this.#failure = '';
    } catch (cause) {
      signal.throwIfAborted();
      const error = errorText(cause);
      if (error !== this.#failure) log.warn({ error }, 'cannot list the GPUs with nvidia-smi -L, will retry');
      this.#failure = error;
    }
  }
}

async function nvidiaList(signal: AbortSignal): Promise<string> {
  return (await promisify(execFile)('nvidia-smi', ['-L'], { signal })).stdout;
}

/** The fields of `HostConfig` for the task's rights. Only its spec counts, never the labels of its image. */
export function rightsConfig(task: Task, otherDevices: readonly object[]): object {
  const { devices, gpus, privileged, hasHostPid } = rightsOf(task.spec);
  const Devices = [
    ...otherDevices,
    ...devices.map(({ hostPath, containerPath, permissions }) => ({
      PathOnHost: hostPath,
      PathInContainer: containerPath,
      CgroupPermissions: permissions,
    })),
  ];
  const cards = gpus === 'all' ? { Count: -1 } : { DeviceIDs: cardsOf(task) };
  return {
    ...(Devices.length === 0 ? {} : { Devices }),
    ...(gpus === 0 ? {} : { DeviceRequests: [{ Driver: 'nvidia', Capabilities: [['gpu']], ...cards }] }),
    ...(privileged ? { Privileged: true } : {}),
    ...(hasHostPid ? { PidMode: 'host' } : {}),
  };
}

/** The node's generic resources, in which the GPUs that were found replace those that were configured. */
export function withCards(configured: readonly GenericResource[], cards: readonly string[]): GenericResource[] {
  const others = configured.filter((each) => cards.length === 0 || resourceKind(each) !== GPU_RESOURCE);
  return [...others, ...cards.map((card) => namedResource(GPU_RESOURCE, card))];
}

function cardsOf(task: Task): readonly string[] {
  return task.assignedGenericResources.flatMap(({ resource }) =>
    resource.case === 'namedResourceSpec' && resource.value.kind === GPU_RESOURCE ? resource.value.value : [],
  );
}
