import { create, fromBinary, toBinary } from './codec/index.js';
import { GenericRuntimeSpecSchema, PluginSpecSchema, type PluginSpec, type TaskSpec } from './messages.js';

/** Kind and type of the runtime for engine plugins. Source: Docker Engine. */
const KIND = 'plugin';
const TYPE_URL = 'types.docker.com/RuntimePlugin';

/** The runtime of a service that installs a plugin in engines. */
export function pluginRuntime(plugin: PluginSpec): TaskSpec['runtime'] {
  const payload = { typeUrl: TYPE_URL, value: toBinary(PluginSpecSchema, plugin) };
  return { case: 'generic', value: create(GenericRuntimeSpecSchema, { kind: KIND, payload }) };
}

/** The plugin of a task; undefined for another runtime or a malformed payload. */
export function pluginSpecOf(spec: TaskSpec | undefined): PluginSpec | undefined {
  if (spec?.runtime.case !== 'generic' || spec.runtime.value.kind !== KIND) return undefined;
  try {
    return fromBinary(PluginSpecSchema, spec.runtime.value.payload?.value ?? new Uint8Array());
  } catch {
    return undefined;
  }
}
