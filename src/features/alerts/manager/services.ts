import {
  AlertLedgerSchema,
  AlertSender,
  AlertTargetSchema,
  create,
  durationFromMs,
  msFromDuration,
  Settings,
  timestampFromMs,
  type AlertTarget,
  type SetAlertRequest,
  type TestAlertRequest,
} from '../../../api/index.js';
import { Code, HOUR_MS, invalid, SwarmError, type Clock, type Random } from '../../../base/index.js';
import type { RaftGroup } from '../../../consensus/group/index.js';
import { bindService, type BoundService, type CallContext } from '../../../rpc/index.js';
import type { ReadTransaction, Store, WriteTransaction } from '../../../store/index.js';
import { forNewReceiver, isPending } from './ledger.js';
import {
  ledgerOf,
  mutedUntilMs,
  putMute,
  putTarget,
  removeTarget,
  targetNamed,
  targetsOf,
  type StoredTarget,
} from './records.js';
import { checkName, hostOf, requestedTarget, type Target } from './target.js';

/** The most targets. Each has a ledger, which every manager reads every few seconds. */
const TARGETS_MAX = 16;

/** The longest mute, so that a forgotten one ends by itself. */
const MUTE_HOURS_MAX = 720;

interface ServicesDeps {
  readonly store: Store;
  readonly group: Pick<RaftGroup, 'status'>;
  readonly clock: Clock;
  readonly random: Random;
  readonly test: (target: StoredTarget, signal: AbortSignal) => Promise<string>;
  /** When the last heartbeat was sent. That is not stored, so only the sending manager knows it. */
  readonly lastBeatMs: (target: StoredTarget) => number | undefined;
}

/** The services Settings and AlertSender. */
export function alertServices({
  store,
  group,
  clock,
  random,
  test,
  lastBeatMs,
}: ServicesDeps): readonly BoundService[] {
  const silence = (tx: ReadTransaction) => {
    const untilMs = mutedUntilMs(tx, clock.nowMs());
    return untilMs === undefined ? {} : { mutedUntil: timestampFromMs(untilMs) };
  };
  const common = {
    listAlerts: async () =>
      store.view((tx) => ({ targets: targetsOf(tx).map((each) => shown(tx, each, lastBeatMs(each))), ...silence(tx) })),
    testAlert: async ({ name }: TestAlertRequest, { signal }: CallContext) => {
      const target = store.view((tx) => required(tx, name));
      return { error: await test(target, signal) };
    },
  };
  return [
    bindService(AlertSender, { ...common, checkSender: async () => ({ hasLeader: group.status().leaderId !== 0n }) }),
    bindService(Settings, {
      ...common,
      setAlert: (request) => store.update((tx) => set(tx, request, random)),
      removeAlert: async ({ name }) => {
        await store.update((tx) => removeTarget(tx, required(tx, name)));
        return {};
      },
      muteAlerts: async ({ duration }) => {
        const ms = msFromDuration(duration) ?? 0;
        if (ms < 0 || ms > MUTE_HOURS_MAX * HOUR_MS) {
          const text = `duration: must be from 0 to ${MUTE_HOURS_MAX}h; for longer, remove the targets: swarmctl alert rm NAME`;
          throw invalid(text);
        }
        await store.update((tx) => putMute(tx, ms === 0 ? undefined : clock.nowMs() + ms, random));
        return store.view(silence);
      },
    }),
  ];
}

function set(
  tx: WriteTransaction,
  request: SetAlertRequest,
  random: Random,
): { target: AlertTarget; created: boolean } {
  const old = targetNamed(tx, request.name);
  const target = requestedTarget(request, old);
  if (old === undefined && targetsOf(tx).length >= TARGETS_MAX) {
    const text = `at most ${TARGETS_MAX} targets are allowed; remove one: swarmctl alert rm NAME`;
    throw new SwarmError(Code.RESOURCE_EXHAUSTED, text);
  }
  const ledger = old === undefined || target.heartbeatMs > 0 ? create(AlertLedgerSchema) : ledgerOf(tx, old);
  const isSameReceiver = old?.url === target.url && old.format === target.format;
  putTarget(tx, target, isSameReceiver ? ledger : forNewReceiver(ledger), random);
  return { target: shown(tx, target), created: old === undefined };
}

function required(tx: ReadTransaction, name: string): StoredTarget {
  checkName(name);
  const target = targetNamed(tx, name);
  if (target === undefined) throw new SwarmError(Code.NOT_FOUND, `alert ${name} not found; see swarmctl alert ls`);
  return target;
}

function shown(tx: ReadTransaction, target: Target, beatMs?: number): AlertTarget {
  const { name, format, minSeverity, heartbeatMs } = target;
  const { entries, lastSent, lastError } = ledgerOf(tx, target);
  const firing = entries.filter((entry) => !isPending(entry)).map(({ id }) => id);
  const pending = entries.filter(isPending).map(({ id }) => id);
  return create(AlertTargetSchema, {
    name,
    host: hostOf(target),
    format,
    minSeverity,
    firing,
    pending,
    lastSent,
    lastError,
    ...(heartbeatMs > 0 && { heartbeat: durationFromMs(heartbeatMs), minSeverity: '' }),
    ...(beatMs !== undefined && { lastSent: timestampFromMs(beatMs) }),
  });
}
