import { create, ConfigSchema, type Config } from '../../api/index.js';
import { newId } from '../../base/index.js';
import { by, type ReadTransaction } from '../../store/index.js';
import { commit, written, type ControlContext, type Handlers } from './deps.js';
import { alreadyExists, invalidArgument, missing, notFound } from './errors.js';
import { anyChoice, commonChoices, hasLabels, passing } from './filters.js';
import { checkUnused, relabelled } from './payload.js';
import { validateConfigSpec } from './validate-payload.js';
import { usersOf } from './service-order.js';

export function configHandlers(
  control: ControlContext,
): Handlers<'getConfig' | 'updateConfig' | 'listConfigs' | 'createConfig' | 'removeConfig'> {
  return {
    getConfig: async ({ configId }) => {
      if (configId === '') throw invalidArgument('config ID must be provided');
      return { config: control.store.view((tx) => requiredConfig(tx, configId)) };
    },
    listConfigs: async ({ filters }, { signal }) => {
      const candidates = control.store.view((tx) => tx.find('config', anyChoice(commonChoices(filters))));
      const labels = hasLabels(filters?.labels, (config: Config) => config.spec?.annotations?.labels);
      return { configs: await passing(control, signal, candidates, [labels]) };
    },
    ...changingHandlers(control),
  };
}

function changingHandlers(control: ControlContext): Handlers<'updateConfig' | 'createConfig' | 'removeConfig'> {
  return {
    updateConfig: async ({ configId, configVersion: version, spec: given }, call) => {
      if (configId === '' || version === undefined || given === undefined) {
        throw missing('config_id', 'config_version', 'spec');
      }
      return await commit(control, call, (tx) => {
        const old = requiredConfig(tx, configId);
        const spec = control.automation?.preparedPayload(given, old) ?? given;
        const validate = (): void => validateConfigSpec(given);
        const newId = control.automation?.storeNewVersion(tx, 'config', { old, spec, version, validate });
        if (newId === undefined) tx.update('config', relabelled(old, spec, version));
        return { config: written(tx, 'config', newId ?? configId) };
      });
    },
    createConfig: async ({ spec }, call) => {
      validateConfigSpec(spec);
      const config = create(ConfigSchema, {
        id: newId(control.random),
        spec: control.automation?.preparedPayload(spec, undefined) ?? spec,
      });
      const name = spec.annotations?.name ?? '';
      return await commit(control, call, (tx) => {
        if (tx.find('config', by.name(name)).length > 0) throw alreadyExists(`config ${name} already exists`);
        tx.create('config', config);
        return { config: written(tx, 'config', config.id) };
      });
    },
    removeConfig: async ({ configId }, call) => {
      if (configId === '') throw invalidArgument('config ID must be provided');
      await commit(control, call, (tx) => {
        const config = tx.get('config', configId);
        if (config === undefined) throw notFound(`could not find config ${configId}`);
        const users = usersOf(tx, by.referencedConfig(configId));
        const needing = users.filter((service) => control.automation?.isHistory(tx, service) !== true);
        checkUnused('config', config, needing);
        tx.remove('config', configId);
      });
      return {};
    },
  };
}

function requiredConfig(tx: ReadTransaction, configId: string): Config {
  const config = tx.get('config', configId);
  if (config === undefined) throw notFound(`config ${configId} not found`);
  return config;
}
