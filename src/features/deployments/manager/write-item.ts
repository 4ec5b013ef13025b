import { isDeepStrictEqual } from 'node:util';

import {
  create,
  DeployedService_Change,
  PlannedStep_Action,
  PlannedStep_Cause,
  stackOf,
  unlessInternal,
  VersionSchema,
  type Config,
  type ConfigSpec,
  type DeclaredStack,
  type Secret,
  type SecretSpec,
  type StackItem,
} from '../../../api/index.js';
import { createPayload, removeService, updatePayload } from '../../../manager/control-api/index.js';
import { by, type WriteTransaction } from '../../../store/index.js';
import { EMPTY_DATA_WARNING, MANAGERS_LABELS, payloadLabelWarning } from '../../secret-versions/manager/index.js';
import { renewPreview } from '../../previews/model/renewal.js';
import { deployedService } from './history/stack-deployments.js';
import type { WriteResult, Writer } from './deps.js';
import { checkSameDrivers, checkSameVolumes } from './fixed-settings.js';
import { writeNetwork } from './write-network.js';
import { writeService } from './write-service.js';

const { NONE, CREATE, UPDATE, REMOVE } = PlannedStep_Action;

/**
 * Checks that the user may deploy the stack. If the stack is a preview, it also stores the new expiry time. A
 * deployment and its plan do this before any item, because the rules for the items depend on whether the stack is a
 * preview.
 */
export function writePreview(
  tx: WriteTransaction,
  { previewMs }: DeclaredStack,
  { stack, context: { random, clock }, permits }: Writer,
): void {
  permits?.deployment(previewMs !== 0);
  renewPreview(tx, stack, previewMs, { random, nowMs: clock.nowMs() });
}

/**
 * Writes one item of a deployment, with the same rules as the Control service. Plans call this too, on a copy of the
 * swarm.
 */
export function writeItem(tx: WriteTransaction, { object }: StackItem, writer: Writer): WriteResult {
  switch (object.case) {
    case 'network':
      return writeNetwork(tx, object.value, writer);
    case 'secret':
    case 'config':
      return writePayload(tx, object.case, object.value, writer);
    case 'service': {
      const [old] = tx.find('service', by.name(object.value.annotations?.name ?? ''));
      return { ...writeService(tx, object.value, writer), warning: old && checkSameVolumes(tx, old, object.value) };
    }
    case 'removal':
      return writeRemoval(tx, object.value, writer);
    case undefined:
      return { action: NONE };
  }
}

function writePayload(
  tx: WriteTransaction,
  table: 'secret' | 'config',
  given: SecretSpec | ConfigSpec,
  { context, permits }: Writer,
): WriteResult {
  const name = by.name(given.annotations?.name ?? '');
  const old = table === 'secret' ? unlessInternal(tx.find(table, name)[0]) : tx.find(table, name)[0];
  permits?.change(table, old, given);
  if (old === undefined) {
    return { action: CREATE, warning: payloadLabelWarning(createPayload(tx, context, table, given).spec) };
  }
  const version = old.meta?.version ?? create(VersionSchema);
  const written = updatePayload(tx, context, table, { old, given, version });
  const isEmpty = given.data.length === 0 && !('driver' in given && given.driver !== undefined);
  const warning = isEmpty ? EMPTY_DATA_WARNING : payloadLabelWarning(written.spec);
  if (written.id !== old.id) return { action: UPDATE, cause: PlannedStep_Cause.NEW_DATA, warning };
  checkSameDrivers(tx, table, old, given);
  const isSame = isDeepStrictEqual(usersLabels(old), usersLabels(written));
  return isSame ? { action: NONE, warning } : { action: UPDATE, cause: PlannedStep_Cause.NEW_LABELS, warning };
}

function usersLabels({ spec }: Secret | Config): ReadonlyMap<string, string> {
  return new Map(Object.entries(spec?.annotations?.labels ?? {}).filter(([label]) => !MANAGERS_LABELS.includes(label)));
}

function writeRemoval(tx: WriteTransaction, name: string, { stack, context, permits }: Writer): WriteResult {
  const [service] = tx.find('service', by.name(name));
  if (service === undefined || stackOf(service.spec) !== stack) return { action: NONE };
  permits?.removal(service.id);
  removeService(tx, context, service);
  return { action: REMOVE, entry: deployedService(service, DeployedService_Change.REMOVED) };
}
