import {
  create,
  durationFromMs,
  Health,
  HealthCheckResponse_ServingStatus,
  MemberExaminationSchema,
  msFromTimestamp,
  Operator,
  type Examination,
  type MemberExamination,
} from '../../../api/index.js';
import {
  Code,
  errorText,
  isSwarmError,
  joinHostPort,
  splitHostPort,
  SwarmError,
  within,
  type Clock,
} from '../../../base/index.js';
import type { GroupMember } from '../../../consensus/group/index.js';
import { createClient, dialManager, type CallOptions, type DialDeps, type RpcChannel } from '../../../rpc/index.js';

/** Timeout for a member's response, for which an operator waits. All members are asked at the same time. */
const ASK_TIMEOUT_MS = 2_000;

export interface AskDeps extends DialDeps {
  readonly clock: Clock;
  /** The host from which a member has last called this manager. */
  readonly sourceHost?: ((raftId: bigint) => string | undefined) | undefined;
}

/** Asks a member for its state. A failure becomes part of the result; rejects only with the signal's reason. */
export async function askMember(member: GroupMember, deps: AskDeps, signal: AbortSignal): Promise<MemberExamination> {
  const answer = await askAtAddress(member, deps, signal);
  const newHost = deps.sourceHost?.(member.raftId);
  if (answer.error === '' || newHost === undefined) return answer;
  const addr = joinHostPort(newHost, splitHostPort(member.addr).port);
  if (addr === member.addr) return answer;
  const { examination } = await askAtAddress({ ...member, addr }, deps, signal);
  return examination?.raftId === member.raftId ? { ...answer, newHost } : answer;
}

async function askAtAddress(member: GroupMember, deps: AskDeps, signal: AbortSignal): Promise<MemberExamination> {
  using channel = dialManager(deps, member.addr);
  const { raftId, nodeId, addr, program } = member;
  const asked = { raftId, nodeId, addr };
  try {
    const answer = await askOurs(channel, deps, signal);
    return create(MemberExaminationSchema, { ...asked, program: 'ours', ...answer });
  } catch (error) {
    signal.throwIfAborted();
    if (isSwarmError(error, Code.UNIMPLEMENTED)) return await askStock(asked, channel, deps, signal);
    return create(MemberExaminationSchema, { ...asked, program, error: errorText(error) });
  }
}

async function askOurs(
  channel: RpcChannel,
  deps: AskDeps,
  signal: AbortSignal,
): Promise<{ readonly examination: Examination } & Pick<MemberExamination, 'roundTrip' | 'clockDifference'>> {
  const { clock } = deps;
  // The first call also opens the connection, so only the second one measures the round trip.
  await within(clock, ASK_TIMEOUT_MS, signal, (limited) =>
    createClient(Operator, channel).examine({}, options(limited)),
  );
  const startMs = clock.monotonicMs();
  const { self } = await within(clock, ASK_TIMEOUT_MS, signal, (limited) =>
    createClient(Operator, channel).examine({}, options(limited)),
  );
  const roundTripMs = clock.monotonicMs() - startMs;
  if (self === undefined) throw new SwarmError(Code.INTERNAL, 'its answer is empty');
  const differenceMs = msFromTimestamp(self.now) + roundTripMs / 2 - clock.nowMs();
  return {
    examination: self,
    roundTrip: durationFromMs(roundTripMs),
    clockDifference: durationFromMs(differenceMs),
  };
}

/** A stock manager only reports whether its Raft service is available. The call also measures the round trip. */
async function askStock(
  asked: Pick<MemberExamination, 'raftId' | 'nodeId' | 'addr'>,
  channel: RpcChannel,
  { clock }: AskDeps,
  signal: AbortSignal,
): Promise<MemberExamination> {
  const known = { ...asked, program: 'stock' };
  const startMs = clock.monotonicMs();
  try {
    const { status } = await within(clock, ASK_TIMEOUT_MS, signal, (limited) =>
      createClient(Health, channel).check({ service: 'Raft' }, options(limited)),
    );
    const health = HealthCheckResponse_ServingStatus[status] ?? String(status);
    const roundTrip = durationFromMs(clock.monotonicMs() - startMs);
    return create(MemberExaminationSchema, { ...known, health, roundTrip });
  } catch (error) {
    signal.throwIfAborted();
    return create(MemberExaminationSchema, { ...known, error: errorText(error) });
  }
}

function options(signal: AbortSignal): CallOptions {
  return { signal, timeoutMs: ASK_TIMEOUT_MS };
}
