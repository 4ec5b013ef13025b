import { isObject } from '../../base/index.js';
import type { ContainerRecord, EnginePart, ImageRecord, NetworkRecord, VolumeRecord } from '../model/index.js';
import { listIn } from './answers.js';
import { ContainerTable, type Ask } from './container-table.js';
import { withContainers } from './network-records.js';
import { SharedRun } from './shared-run.js';

export type ContentPart = Exclude<EnginePart, 'specs'>;

export interface Contents {
  readonly containers: ReadonlyMap<string, ContainerRecord>;
  readonly images: readonly ImageRecord[];
  readonly networks: readonly NetworkRecord[];
  readonly volumes: readonly VolumeRecord[];
}

/** The containers, images, networks and volumes of one engine, each read separately. */
export class EngineContents {
  readonly containers: ContainerTable;
  readonly #ask: Ask;
  readonly #onChange: () => void;
  readonly #runs: Readonly<Record<ContentPart, SharedRun>>;
  readonly #newContainers = new SharedRun(() => this.containers.readNew());
  #isStale = true;
  #areVolumesDue = false;
  #images: readonly ImageRecord[] = [];
  #networks: readonly NetworkRecord[] = [];
  #volumes: readonly VolumeRecord[] = [];

  constructor(ask: Ask, onChange: () => void) {
    this.#ask = ask;
    this.#onChange = onChange;
    this.containers = new ContainerTable(ask, onChange);
    this.#runs = {
      containers: new SharedRun(() => this.#readContainers()),
      images: new SharedRun(async () => {
        this.#images = listIn(await ask('/images/json', { all: true }), '/images/json') as readonly ImageRecord[];
        onChange();
      }),
      networks: new SharedRun(async () => {
        this.#networks = listIn(await ask('/networks'), '/networks') as readonly NetworkRecord[];
        onChange();
      }),
      volumes: new SharedRun(() => this.#readVolumes()),
    };
  }

  /** Resolves once {@link shown} has the engine's state as of this call or later. */
  read(part: ContentPart): Promise<void> {
    return this.#runs[part].run();
  }

  /** Whether {@link readNew} has something to read. */
  get hasNew(): boolean {
    return this.containers.newCount > 0 || this.#areVolumesDue;
  }

  /** Reads what is known only from creations. */
  async readNew(): Promise<void> {
    const areVolumesDue = this.#areVolumesDue;
    this.#areVolumesDue = false;
    await Promise.all([this.#newContainers.run(), ...(areVolumesDue ? [this.read('volumes')] : [])]);
  }

  /**
   * Of the parts that events have changed, those to read now. New containers may bring volumes, and the engine would
   * have to list all of its volumes for each of them. So {@link readNew} reads them later, together.
   */
  dueNow(parts: ReadonlySet<EnginePart>): readonly EnginePart[] {
    if (!this.containers.isGrowing || !parts.has('volumes')) return [...parts];
    this.#areVolumesDue = true;
    return [...parts].filter((part) => part !== 'volumes');
  }

  /** Makes the next read inspect every container, because changes may have been missed. */
  distrust(): void {
    this.#isStale = true;
  }

  /** Forgets everything, because the engine was replaced. */
  clear(): void {
    this.#isStale = true;
    this.#images = [];
    this.#networks = [];
    this.#volumes = [];
    this.containers.clear();
  }

  /** The current contents. The containers on each network are only worked out on access. */
  shown(): Contents {
    const containers = this.containers.all;
    const raw = this.#networks;
    let networks: readonly NetworkRecord[] | undefined;
    return {
      containers,
      images: this.#images,
      volumes: this.#volumes,
      get networks() {
        networks ??= withContainers(raw, containers.values());
        return networks;
      },
    };
  }

  async #readContainers(): Promise<void> {
    const isFull = this.#isStale;
    this.#isStale = false;
    try {
      await this.containers.readAll(() => isFull);
    } catch (error) {
      this.#isStale ||= isFull;
      throw error;
    }
  }

  async #readVolumes(): Promise<void> {
    this.#areVolumesDue = false;
    const answer = await this.#ask<unknown>('/volumes');
    const volumes = listIn(isObject(answer) ? answer['Volumes'] : answer, '/volumes');
    this.#volumes = volumes as readonly VolumeRecord[];
    this.#onChange();
  }
}
