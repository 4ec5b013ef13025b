import { delayOnGrid, GRID_MS, type Clock, type Timer } from '../../base/index.js';

/** Each ping wakes the other process, so only every second step of the grid sends one. */
const STEPS_PER_PING = 2;

/** A process hangs if it leaves a ping unanswered for so many steps. Counting them keeps a stall of this one from blaming it. */
const UNANSWERED_STEPS_MAX = 3;

interface Watched {
  readonly ping: () => Promise<unknown>;
  /** Called again and again while the process hangs. */
  readonly onHang: () => void;
}

/** Pings another process until canceled, and notices within 15 to 25 s that it hangs. */
export function watchForHang(clock: Clock, { ping, onHang }: Watched): Timer {
  let stepsSincePing = 0;
  let isAnswered = true;
  const step = (): void => {
    timer = clock.setTimer(delayOnGrid(clock, GRID_MS), step);
    stepsSincePing++;
    if (!isAnswered) {
      if (stepsSincePing % UNANSWERED_STEPS_MAX === 0) onHang();
    } else if (stepsSincePing >= STEPS_PER_PING) {
      stepsSincePing = 0;
      isAnswered = false;
      ping().then(
        () => (isAnswered = true),
        () => undefined,
      );
    }
  };
  let timer = clock.setTimer(delayOnGrid(clock, GRID_MS), step);
  return { cancel: () => timer.cancel() };
}
