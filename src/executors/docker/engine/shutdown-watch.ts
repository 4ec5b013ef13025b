import { WakeUp } from '../../../base/index.js';
import type { Engine } from './engine.js';
import { KILL_KEY } from './event-hub.js';

/** With socket activation, the socket of an engine that shuts down still takes connections, but nobody answers. */
const ANSWER_MS_MAX = 100;

export interface WatchedEngine extends Pick<Engine, 'clock'> {
  readonly changeEvents: Pick<Engine['changeEvents'], 'listen'>;
  readonly client: { greet(signal: AbortSignal): Promise<unknown> };
}

/**
 * Tells whether the engine still answers, each time that it signals a container. An engine that shuts down keeps its
 * event streams open while it stops its containers, so the end of a stream would come too late.
 */
export async function watchForShutdown(
  { changeEvents, client, clock }: WatchedEngine,
  setEngineUp: (isUp: boolean) => void,
  signal: AbortSignal,
): Promise<never> {
  const signalled = new WakeUp();
  using _ = changeEvents.listen(KILL_KEY, signalled);
  for (;;) {
    await signalled.wait(signal);
    const overdue = clock.setTimer(ANSWER_MS_MAX, () => setEngineUp(false));
    const hasAnswered = await client.greet(signal).then(
      () => true,
      () => false,
    );
    overdue.cancel();
    signal.throwIfAborted();
    setEngineUp(hasAnswered);
  }
}
