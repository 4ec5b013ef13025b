import { create, SecretSchema, unlessInternal, type Secret } from '../../api/index.js';
import { newId } from '../../base/index.js';
import { by, type ReadTransaction } from '../../store/index.js';
import { commit, written, type ControlContext, type Handlers } from './deps.js';
import { alreadyExists, invalidArgument, missing, notFound } from './errors.js';
import { anyChoice, commonChoices, hasLabels, passing } from './filters.js';
import { checkUnused, relabelled } from './payload.js';
import { validateSecretSpec } from './validate-payload.js';
import { usersOf } from './service-order.js';

/** Handlers for secrets. They reply only with what {@link redactedSecret} returns. */
export function secretHandlers(
  control: ControlContext,
): Handlers<'getSecret' | 'updateSecret' | 'listSecrets' | 'createSecret' | 'removeSecret'> {
  return { ...readingHandlers(control), ...changingHandlers(control) };
}

function readingHandlers(control: ControlContext): Handlers<'getSecret' | 'listSecrets'> {
  return {
    getSecret: async ({ secretId }) => {
      if (secretId === '') throw invalidArgument('secret ID must be provided');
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
        const spec = control.automation?.preparedPayload(given, old) ?? given;
        const validate = (): void => validateSecretSpec(given);
        const newId = control.automation?.storeNewVersion(tx, 'secret', { old, spec, version, validate });
        if (newId === undefined) tx.update('secret', relabelled(old, spec, version));
        return { secret: redactedSecret(written(tx, 'secret', newId ?? secretId)) };
      });
    },
    createSecret: async ({ spec }, call) => {
      validateSecretSpec(spec);
      const { driver } = spec;
      if (driver !== undefined && (await control.secretDrivers?.exists(driver, call.signal)) !== true) {
        throw invalidArgument(`secret driver ${driver.name} is not available`);
      }
      const secret = create(SecretSchema, {
        id: newId(control.random),
        spec: control.automation?.preparedPayload(spec, undefined) ?? spec,
      });
      const name = spec.annotations?.name ?? '';
      return await commit(control, call, (tx) => {
        if (tx.find('secret', by.name(name)).length > 0) throw alreadyExists(`secret ${name} already exists`);
        tx.create('secret', secret);
        return { secret: redactedSecret(written(tx, 'secret', secret.id)) };
      });
    },
    removeSecret: async ({ secretId }, call) => {
      if (secretId === '') throw invalidArgument('secret ID must be provided');
      await commit(control, call, (tx) => {
        const secret = unlessInternal(tx.get('secret', secretId));
        if (secret === undefined) throw notFound(`could not find secret ${secretId}`);
        const users = usersOf(tx, by.referencedSecret(secretId));
        const needing = users.filter((service) => control.automation?.isHistory(tx, service) !== true);
        checkUnused('secret', secret, needing);
        tx.remove('secret', secretId);
      });
      return {};
    },
  };
}

function requiredSecret(tx: ReadTransaction, secretId: string): Secret {
  const secret = unlessInternal(tx.get('secret', secretId));
  if (secret === undefined) throw notFound(`secret ${secretId} not found`);
  return secret;
}

function redactedSecret(secret: Secret): Secret {
  return secret.spec === undefined ? secret : { ...secret, spec: { ...secret.spec, data: new Uint8Array() } };
}
