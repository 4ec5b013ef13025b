import type { Controller } from '../../../agent/exec/index.js';
import type { PluginSpec, Task } from '../../../api/index.js';
import { Code, SwarmError, WakeUp } from '../../../base/index.js';
import type { EnginePlugin, EngineRequest } from '../../../platform/docker-client/index.js';
import type { Engine } from '../engine/engine.js';
import type { PluginOwners } from './plugin-owners.js';

/** Timeout for a plugin's start, in seconds. Source: Docker Engine. */
const ENABLE_TIMEOUT_S = 30;

/**
 * Keeps a plugin on the engine as a service wants it: installed, and enabled or disabled. The plugin stays while the
 * node has a task of the service, because other containers may depend on it.
 */
export class PluginController implements Controller {
  readonly #taskId: string;
  readonly #serviceId: string;
  readonly #spec: PluginSpec;
  readonly #name: string;
  readonly #engine: Engine;
  readonly #owners: PluginOwners;

  constructor(task: Task, spec: PluginSpec, engine: Engine, owners: PluginOwners) {
    if (spec.remote === '') throw new SwarmError(Code.INVALID_ARGUMENT, 'plugin: remote required');
    this.#taskId = task.id;
    this.#serviceId = task.serviceId;
    this.#spec = spec;
    this.#name = spec.name || spec.remote;
    this.#engine = engine;
    this.#owners = owners;
    owners.join(this.#serviceId, this.#name, this.#taskId);
  }

  /** Nothing to update: a changed plugin means a new task. */
  async update(): Promise<void> {}

  async prepare(signal: AbortSignal): Promise<void> {
    const { remote } = this.#spec;
    const existing = await this.#find(signal);
    if (existing === undefined) {
      // Record the owner before the plugin exists, because an existing plugin without an owner belongs to someone else.
      await this.#owners.add(this.#serviceId, this.#name);
      await this.#load({ method: 'POST', path: '/plugins/pull', query: { remote, name: this.#name } }, signal);
    } else {
      if (!this.#owners.has(this.#serviceId, this.#name)) {
        throw new SwarmError(Code.ALREADY_EXISTS, `plugin already exists: ${this.#name}`);
      }
      if (existing.Enabled) await this.#disable(true, signal);
      await this.#load({ method: 'POST', path: this.#path('/upgrade'), query: { remote } }, signal);
    }
    const body = this.#spec.env.filter((entry) => entry.includes('='));
    if (body.length > 0) await this.#engine.call({ method: 'POST', path: this.#path('/set'), body }, signal);
  }

  async start(signal: AbortSignal): Promise<void> {
    const { Enabled: isEnabled } = await this.#inspect(signal);
    if (isEnabled !== this.#spec.disabled) return;
    if (isEnabled) return this.#disable(false, signal);
    const query = { timeout: ENABLE_TIMEOUT_S };
    await this.#engine.call({ method: 'POST', path: this.#path('/enable'), query }, signal);
  }

  /** Rejects when the plugin is changed from outside. It never ends otherwise. */
  async wait(signal: AbortSignal): Promise<void> {
    const { Id: id = '' } = await this.#inspect(signal);
    const wakeUp = new WakeUp();
    using _ = this.#engine.pluginEvents.listen(id, wakeUp);
    for (;;) {
      const existing = await this.#find(signal);
      if (existing?.Id !== id) throw new SwarmError(Code.ABORTED, 'plugin removed');
      if (existing.Enabled === this.#spec.disabled) {
        throw new SwarmError(Code.ABORTED, `plugin ${existing.Enabled ? 'enabled' : 'disabled'}`);
      }
      await wakeUp.wait(signal);
    }
  }

  /** Does nothing: the plugin stays until the last task is removed. */
  async shutdown(): Promise<void> {}

  async terminate(): Promise<void> {}

  async remove(signal: AbortSignal): Promise<void> {
    if (!this.#owners.leave(this.#serviceId, this.#name, this.#taskId)) return;
    if (!this.#owners.has(this.#serviceId, this.#name)) return;
    await this.#engine.callIfPresent({ method: 'DELETE', path: this.#path(), query: { force: true } }, signal);
    await this.#owners.delete(this.#serviceId, this.#name);
  }

  async close(): Promise<void> {}

  /** Installs the plugin with the privileges that the service grants. */
  async #load(request: EngineRequest, signal: AbortSignal): Promise<void> {
    const body = this.#spec.privileges.map(({ name, description, value }) => ({
      Name: name,
      Description: description,
      Value: value,
    }));
    await this.#engine.progress({ ...request, body }, signal);
  }

  async #disable(force: boolean, signal: AbortSignal): Promise<void> {
    await this.#engine.call({ method: 'POST', path: this.#path('/disable'), query: { force } }, signal);
  }

  #inspect(signal: AbortSignal): Promise<EnginePlugin> {
    return this.#engine.call<EnginePlugin>({ method: 'GET', path: this.#path('/json') }, signal);
  }

  #find(signal: AbortSignal): Promise<EnginePlugin | undefined> {
    return this.#engine.find<EnginePlugin>(this.#path('/json'), signal);
  }

  /** The engine expects slashes in names unencoded. */
  #path(action = ''): string {
    return `/plugins/${encodeURI(this.#name)}${action}`;
  }
}
