import type { Config } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { commit, required, type ControlContext, type Handlers } from './deps.js';
import { missing, notFound } from './errors.js';
import { anyChoice, commonChoices, hasLabels, passing } from './filters.js';
import { checkUnused, createPayload, updatePayload } from './payload.js';
import { validateConfigSpec } from './validate-payload.js';

export function configHandlers(
  control: ControlContext,
): Handlers<'getConfig' | 'updateConfig' | 'listConfigs' | 'createConfig' | 'removeConfig'> {
  return {
    getConfig: async ({ configId }) => {
      if (configId === '') throw invalid('config ID must be provided');
      return { config: control.store.view((tx) => required(tx, 'config', configId)) };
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
      return await commit(control, call, (tx) => ({
        config: updatePayload(tx, control, 'config', { old: required(tx, 'config', configId), given, version }),
      }));
    },
    createConfig: async ({ spec }, call) => {
      validateConfigSpec(spec);
      return await commit(control, call, (tx) => ({ config: createPayload(tx, control, 'config', spec) }));
    },
    removeConfig: async ({ configId }, call) => {
      if (configId === '') throw invalid('config ID must be provided');
      await commit(control, call, (tx) => {
        const config = tx.get('config', configId);
        if (config === undefined) throw notFound(`could not find config ${configId}`);
        checkUnused(tx, control, 'config', config);
        tx.remove('config', configId);
      });
      return {};
    },
  };
}
