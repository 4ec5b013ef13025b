import {
  create,
  GlobalServiceSchema,
  PluginPrivilegeSchema,
  PluginSpecSchema,
  type ServiceSpec,
} from '../../api/index.js';
import { ApiError, type JsonObject } from '../http/index.js';
import { flag, list, message, text, texts } from './codec.js';

/** A plugin that a service installs on the engines. JSON uses the keys of the engine's own message, in lower case. */
export const pluginSpec = message(PluginSpecSchema, (field) => [
  field('name', 'name', text),
  field('remote', 'remote', text),
  field(
    'privileges',
    'privileges',
    list(
      message(PluginPrivilegeSchema, (part) => [
        part('name', 'name', text),
        part('description', 'description', text),
        part('value', 'value', texts),
      ]),
    ),
  ),
  field('disabled', 'disabled', flag),
  field('env', 'env', texts),
]);

/** Services of plugins are always global: a node has the plugin or not. */
export function pluginMode(json: JsonObject | undefined): ServiceSpec['mode'] {
  if (json?.has('Replicated') === true) {
    throw new ApiError('invalid-parameter', 'plugins must not use replicated mode');
  }
  return { case: 'global', value: create(GlobalServiceSchema) };
}
