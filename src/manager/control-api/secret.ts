import { unlessInternal, type Secret, type SecretSpec } from '../../api/index.js';
import { invalid } from '../../base/index.js';
import { lossIdsInLabel, withoutLoseLabel } from '../../specs/losses.js';
import type { ReadTransaction } from '../../store/index.js';
import { commit, type ControlContext, type Handlers } from './deps.js';
import { missing, notFound } from './errors.js';
import { anyChoice, commonChoices, hasLabels, passing } from './filters.js';
import { checkUnused, createPayload, updatePayload } from './payload.js';
import { validateSecretSpec } from './validate-payload.js';

/** Handlers for secrets. They reply only with what {@link redactedSecret} returns. */
export function secretHandlers(
  control: ControlContext,
): Handlers<'getSecret' | 'updateSecret' | 'listSecrets' | 'createSecret' | 'removeSecret'> {
  return { ...readingHandlers(control), ...changingHandlers(control) };
}

function readingHandlers(control: ControlContext): Handlers<'getSecret' | 'listSecrets'> {
  return {
    getSecret: async ({ secretId }) => {
      if (secretId === '') throw invalid('secret ID must be provided');
      const secret = control.store.view((tx) => requiredSecret(tx, secretId));
      return { secret: redactedSecret(secret) };
    },
    listSecrets: async ({ filters }, { signal }) => {
      const candidates = control.store.view((tx) => tx.find('secret', anyChoice(commonChoices(filters))));
      const secrets = await passing(control, signal, candidates, [
        (secret) => !secret.internal,
        hasLabels(filters?.labels, (secret: Secret) => secret.spec?.annotations?.labels),
      ]);
      return { secrets: secrets.map(redactedSecret) };
    },
  };
}

function changingHandlers(control: ControlContext): Handlers<'updateSecret' | 'createSecret' | 'removeSecret'> {
  return {
    updateSecret: async ({ secretId, secretVersion: version, spec: given }, call) => {
      if (secretId === '' || version === undefined || given === undefined) {
        throw missing('secret_id', 'secret_version', 'spec');
      }
      return await commit(control, call, (tx) => {
        const old = requiredSecret(tx, secretId);
        const secret = updatePayload(tx, control, 'secret', { old, given: withoutLoseLabel(given), version });
        if (secret.id !== old.id) control.gate?.checkSecretData(tx, old, given.data, lossIdsInLabel(given.annotations));
        return { secret: redactedSecret(secret) };
      });
    },
    createSecret: async ({ spec }, call) => {
      validateSecretSpec(spec);
      await checkSecretDriver(control, spec, call.signal);
      return await commit(control, call, (tx) => ({
        secret: redactedSecret(createPayload(tx, control, 'secret', spec)),
      }));
    },
    removeSecret: async ({ secretId }, call) => {
      if (secretId === '') throw invalid('secret ID must be provided');
      await commit(control, call, (tx) => {
        const secret = unlessInternal(tx.get('secret', secretId));
        if (secret === undefined) throw notFound(`could not find secret ${secretId}`);
        checkUnused(tx, control, 'secret', secret);
        tx.remove('secret', secretId);
      });
      return {};
    },
  };
}

export async function checkSecretDriver(
  { secretDrivers }: Pick<ControlContext, 'secretDrivers'>,
  { driver }: SecretSpec,
  signal: AbortSignal,
): Promise<void> {
  if (driver !== undefined && (await secretDrivers?.exists(driver, signal)) !== true) {
    throw invalid(`secret driver ${driver.name} is not available`);
  }
}

function requiredSecret(tx: ReadTransaction, secretId: string): Secret {
  const secret = unlessInternal(tx.get('secret', secretId));
  if (secret === undefined) throw notFound(`secret ${secretId} not found`);
  return secret;
}

function redactedSecret(secret: Secret): Secret {
  return secret.spec === undefined ? secret : { ...secret, spec: { ...secret.spec, data: new Uint8Array() } };
}
