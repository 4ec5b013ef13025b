import type { Any } from '@bufbuild/protobuf/wkt';

import {
  AlertLedgerSchema,
  create,
  packed,
  ResourceSchema,
  unpacked,
  type AlertLedger,
  type Resource,
  type Secret,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import {
  by,
  putResource,
  removeResource,
  secretKind,
  secretText,
  type ReadTransaction,
  type WriteTransaction,
} from '../../../store/index.js';
import type { Target } from './target.js';

export const ALERT_KIND = 'com.swarmkit.alert';
export const ALERT_EXTENSION = { annotations: { name: ALERT_KIND }, description: 'What was sent, for swarmctl alert' };
const KIND = { name: ALERT_KIND, description: ALERT_EXTENSION.description };

/** The prefix of the names of a target's secret and of its ledger. */
const NAME_PREFIX = `${ALERT_KIND}/`;
const MUTE_NAME = `${ALERT_KIND}.mute`;

export interface StoredTarget extends Target {
  /** The id of its secret. */
  readonly id: string;
  readonly version: bigint;
}

const TARGETS = secretKind(NAME_PREFIX, targetIn);

/** Heartbeat targets have a prefix of their own, so that no alert is sent to them: it would count as a beat. */
const HEARTBEATS = secretKind(`${ALERT_KIND}.heartbeat/`, targetIn);

function targetIn(secret: Secret, name: string): StoredTarget {
  const { format = '', min: minSeverity = '', periodMs = 0 } = secret.spec?.annotations?.labels ?? {};
  return {
    id: secret.id,
    version: secret.meta?.version?.index ?? 0n,
    name,
    url: secretText(secret),
    format,
    minSeverity,
    heartbeatMs: Number(periodMs),
  };
}

export function targetNamed(tx: ReadTransaction, name: string): StoredTarget | undefined {
  return TARGETS.get(tx, name) ?? HEARTBEATS.get(tx, name);
}

export function recordName({ name }: Target): string {
  return NAME_PREFIX + name;
}

/** Sorted by name. */
export function targetsOf(tx: ReadTransaction): readonly StoredTarget[] {
  return [...TARGETS.all(tx), ...HEARTBEATS.all(tx)].sort((a, b) => (a.name < b.name ? -1 : 1));
}

export function putTarget(tx: WriteTransaction, target: Target, ledger: AlertLedger, random: Random): void {
  const name = recordName(target);
  const { format, minSeverity: min, heartbeatMs } = target;
  const [kind, other] = heartbeatMs > 0 ? [HEARTBEATS, TARGETS] : [TARGETS, HEARTBEATS];
  other.remove(tx, target.name);
  kind.put(tx, random, target.name, target.url, {
    format,
    min,
    ...(heartbeatMs > 0 && { periodMs: `${heartbeatMs}` }),
  });
  putResource(tx, random, KIND, create(ResourceSchema, { annotations: { name }, payload: payloadOf(ledger) }));
}

export function removeTarget(tx: WriteTransaction, target: StoredTarget): void {
  tx.remove('secret', target.id);
  removeResource(tx, recordName(target));
}

export function ledgerResource(tx: ReadTransaction, target: Target): Resource | undefined {
  return tx.find('resource', by.name(recordName(target)))[0];
}

/**
 * The ledger of a target. It is empty if a user has removed or overwritten it, and lasting problems are then sent
 * again.
 */
export function ledgerOf(tx: ReadTransaction, target: Target): AlertLedger {
  const resource = ledgerResource(tx, target);
  return (resource && unpacked(AlertLedgerSchema, resource)) ?? create(AlertLedgerSchema);
}

export function payloadOf(ledger: AlertLedger): Any {
  return packed(AlertLedgerSchema, ledger);
}

/** Undefined unless alerts are muted now. */
export function mutedUntilMs(tx: ReadTransaction, nowMs: number): number | undefined {
  const untilMs = Date.parse(tx.find('resource', by.name(MUTE_NAME))[0]?.annotations?.labels['until'] ?? '');
  return untilMs > nowMs ? untilMs : undefined;
}

export function putMute(tx: WriteTransaction, untilMs: number | undefined, random: Random): void {
  if (untilMs === undefined) return removeResource(tx, MUTE_NAME);
  const annotations = { name: MUTE_NAME, labels: { until: new Date(untilMs).toISOString() } };
  putResource(tx, random, KIND, create(ResourceSchema, { annotations }));
}
