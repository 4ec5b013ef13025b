import { create, FailingReplicaSchema, timestampFromMs, type FailingReplica } from '../../../api/index.js';
import { isServerError } from '../model/url-checks.js';
import type { Answer } from './site-rules.js';

/** One task behind a URL. */
export interface Replica {
  readonly taskId: string;
  readonly routeId: string;
  readonly answer: Answer | undefined;
  readonly stored: FailingReplica | undefined;
}

/**
 * A replica leaves the rotation after two failed checks, if another has passed in the same time. It returns after two
 * good ones, or when no other works. Without answers, as under a new leader, nothing changes.
 */
export function failingAmong(replicas: readonly Replica[], nowMs: number): readonly FailingReplica[] {
  const working = replicas.filter(({ answer, stored }) => !stored && !isServerError(answer?.status ?? 0));
  if (working.length === 0) return [];
  return replicas.flatMap(({ taskId, routeId, answer, stored }) => {
    if (answer === undefined || answer.askedMs === answer.sinceMs) return stored ?? [];
    const { status, askedMs, sinceMs } = answer;
    if (!isServerError(status)) return [];
    if (stored !== undefined) return { ...stored, status };
    if (!working.some(({ answer: other }) => other && other.sinceMs < askedMs && other.askedMs > sinceMs)) return [];
    return create(FailingReplicaSchema, { taskId, routeId, status, since: timestampFromMs(Math.round(nowMs)) });
  });
}
