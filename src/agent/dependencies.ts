import { containerOfSpec, type Config, type NodeDescription, type Secret, type Task } from '../api/index.js';
import type { Dependencies, DependencyConfig } from './exec/index.js';
import { expandPayload } from './template/index.js';

export interface VolumePaths {
  path(volumeId: string, taskId: string, signal: AbortSignal): Promise<string>;
}

/** Secrets and configs assigned to this node, in memory only. */
export class DependencyStore {
  readonly #secrets = new Map<string, Secret>();
  readonly #configs = new Map<string, Config>();

  constructor(readonly volumes: VolumePaths) {}

  secret(secretId: string): Secret | undefined {
    return this.#secrets.get(secretId);
  }

  putSecret(secret: Secret): void {
    this.#secrets.set(secret.id, secret);
  }

  removeSecret(secretId: string): void {
    this.#secrets.delete(secretId);
  }

  putConfig(config: Config): void {
    this.#configs.set(config.id, config);
  }

  removeConfig(configId: string): void {
    this.#configs.delete(configId);
  }

  /** Drops all secrets and configs, before a complete set assigns them again. */
  reset(): void {
    this.#secrets.clear();
    this.#configs.clear();
  }

  /** Whether all secrets and configs that the task references have been assigned. */
  complete(task: Task): boolean {
    const { secretIds, configIds } = references(task);
    for (const id of secretIds) if (this.#secretOf(task, id) === undefined) return false;
    for (const id of configIds) if (!this.#configs.has(id)) return false;
    return true;
  }

  /**
   * The dependencies that this task references, and no others. Templated payloads are expanded for it. `node` returns
   * the current description of this node.
   */
  restrict(task: Task, node: () => NodeDescription | undefined): Dependencies {
    const { secretIds, configIds, volumeIds } = references(task);
    // Templates see the assigned payloads, not expanded ones: expansion does not nest.
    const raw = {
      secret: (id: string) => (secretIds.has(id) ? this.#secretOf(task, id) : undefined),
      config: (id: string) => (configIds.has(id) ? this.#configs.get(id) : undefined),
    };
    return {
      secret: (id) => {
        const secret = raw.secret(id);
        const { spec } = secret ?? {};
        if (secret === undefined || spec?.templating === undefined) return secret;
        const { data } = expandPayload(`secret ${id}`, spec.templating, spec.data, task, node(), raw);
        return { ...secret, spec: { ...spec, data } };
      },
      config: (id): DependencyConfig | undefined => {
        const config = raw.config(id);
        const { spec } = config ?? {};
        if (config === undefined || spec?.templating === undefined) return config;
        const { data, sensitive } = expandPayload(`config ${id}`, spec.templating, spec.data, task, node(), raw);
        return { ...config, spec: { ...spec, data }, sensitive };
      },
      volume: (id, signal) => (volumeIds.has(id) ? this.volumes.path(id, task.id, signal) : undefined),
    };
  }

  /** A driver may provide a separate secret for each task, under the id `secret.task`. */
  #secretOf(task: Task, secretId: string): Secret | undefined {
    const own = this.#secrets.get(`${secretId}.${task.id}`);
    return own === undefined ? this.#secrets.get(secretId) : { ...own, id: secretId };
  }
}

interface References {
  readonly secretIds: ReadonlySet<string>;
  readonly configIds: ReadonlySet<string>;
  readonly volumeIds: ReadonlySet<string>;
}

const NONE: ReadonlySet<string> = new Set();

function references(task: Task): References {
  const container = containerOfSpec(task.spec);
  return {
    secretIds: idSet(container?.secrets ?? [], (reference) => reference.secretId),
    configIds: idSet(container?.configs ?? [], (reference) => reference.configId),
    volumeIds: idSet(task.volumes, (attachment) => attachment.id),
  };
}

function idSet<T>(items: readonly T[], id: (item: T) => string): ReadonlySet<string> {
  return items.length === 0 ? NONE : new Set(items.map(id));
}
