// Calls on shared counters, and what a single copy of them would answer.
import { ClientError, type Client } from '../../../src/client/index.js';
import type { HistoryRecorder } from '../linearizability/history.js';
import type { Model } from '../linearizability/model.js';

export type Call = 'create' | 'raise' | 'remove' | 'get';
export type Answer = number | 'removed' | 'exists' | 'not-found';

/** Every caller writes the same values, so none can recognize its own write by them. The state is -1 without a counter. */
export const COUNTER: Model<number, Call, Answer> = {
  initial: -1,
  identify: String,
  changesNothing: (call, answer) => call === 'get' || answer === 'exists' || answer === 'not-found',
  step: (state, call, answer) => {
    const [next, expected] = outcomeOf(state, call);
    return answer === undefined || answer === expected ? next : undefined;
  },
};

function outcomeOf(state: number, call: Call): readonly [number, Answer] {
  if (call === 'create') return state < 0 ? [0, 0] : [state, 'exists'];
  if (state < 0) return [state, 'not-found'];
  if (call === 'remove') return [-1, 'removed'];
  return call === 'raise' ? [state + 1, state + 1] : [state, state];
}

export interface CounterCall {
  readonly caller: number;
  readonly name: string;
  readonly call: Call;
  /** How long the function of an update takes. */
  readonly editMs: number;
}

/** Makes a call, and records it. */
export async function callCounter(
  swarm: Client,
  { caller, name, call, editMs }: CounterCall,
  recorder: HistoryRecorder<Call, Answer>,
): Promise<void> {
  const counters = swarm.resources<number>('counter');
  const raise = async (spec: { payload: number }): Promise<void> => {
    await swarm.clock.sleep(editMs);
    spec.payload++;
  };
  const calls: Record<Call, () => Promise<Answer>> = {
    create: async () => (await counters.create({ name, payload: 0 })).payload,
    raise: async () => (await counters.update(name, raise)).payload,
    remove: () => counters.remove(name).then(() => 'removed'),
    get: async () => (await counters.get(name)).payload,
  };
  const pending = recorder.begin(caller, name, call);
  try {
    pending.end(await calls[call]());
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    if (error.code === 'exists' || error.code === 'not-found') pending.end(error.code);
    else if (error.code === 'conflict') pending.forget();
    else throw error;
  }
}
