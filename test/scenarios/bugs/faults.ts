import assert from 'node:assert';

import { randomInt, type Clock, type Random } from '../../../src/base/index.js';

const UNPROTECTED = [
  // The meter is part of the log's writes, which fail fast.
  /disk-meter.ts (measured|watchFile)/,
  // These contain the `catch` for all that they call.
  /start-order.ts (load|observe|concernsTask|observeTask|holds|admitted|act|fail)$/,
  /agent\/tunnels.ts serve$/,
  /piped-controller.ts repeat$/,
  /pull-logins.ts (isOver|toSend|awaited|forget|withLogins|mayPull)$/,
  // SwarmKit's components read specs and labels with these, and fail fast, because no answer would be a safe guess.
  /^ports\/model.* (privatePortsOf|needsClientIp|clientIpOf|keepsAddress|(fixed|reserved)AddressesOf|entriesOf)$/,
  /^(devices|hooks)\/model.* (rightsOf|parse(Devices|Gpus|Privileged)|allowsPrivilegedHooks)$/,
  /local-volumes.ts (mountsLocalVolumes|localVolumeSources|sourcesWith|sourcesWithOptions|volumeStorage|isPerSlot)$/,
  /model.* (isDiskFull|isDiskLow|suitsFullDisk|resticActionOf|isPatient|holdsSwarmKeys)$/,
  // These only keep an index of the scheduler.
  /^groups\/model.* (noteTask|forgetTask|has)$/,
];

export interface Fault {
  /** A file below `src/features`, and a function in it. */
  readonly point: string;
  readonly text: string;
  readonly isLasting: boolean;
  /** Calls that succeed before the first error. */
  spared: number;
  thrown: number;
  /** When it has thrown, in whole milliseconds. */
  readonly timesMs: Set<number>;
}

/** Throws at the points that `scripts/fault-points.mjs` has put into the features. */
export class Faults implements Disposable {
  readonly #calls = new Map<string, number>();
  readonly #active = new Map<string, Fault>();

  constructor(
    private readonly random: Random,
    clock: Clock,
  ) {
    Reflect.set(globalThis, 'faultPoint', (point: string) => {
      this.#calls.set(point, (this.#calls.get(point) ?? 0) + 1);
      const fault = this.#active.get(point);
      if (fault === undefined || fault.spared-- > 0 || (fault.thrown > 0 && !fault.isLasting)) return;
      fault.thrown++;
      fault.timesMs.add(Math.floor(clock.monotonicMs()));
      throw new TypeError(fault.text);
    });
  }

  /** Breaks some of the functions that have been called since the last time. */
  begin(count: number): readonly Fault[] {
    const calls = [...this.#calls].filter(([point]) => !UNPROTECTED.some((pattern) => pattern.test(point)));
    assert(calls.length > 0, 'the code was bundled without fault points');
    while (this.#active.size < count) {
      const [point = '', times = 1] = calls[randomInt(this.random, calls.length)] ?? [];
      const isLasting = this.random.float() < 0.7;
      const spared = randomInt(this.random, Math.ceil(times / 3));
      this.#active.set(point, { point, text: `<${point}>`, isLasting, spared, thrown: 0, timesMs: new Set() });
    }
    this.#calls.clear();
    return [...this.#active.values()];
  }

  end(): void {
    this.#active.clear();
  }

  [Symbol.dispose](): void {
    Reflect.deleteProperty(globalThis, 'faultPoint');
  }
}

/** For the test's own use of features. */
export function withoutFaults<T>(work: () => T): T {
  const point: unknown = Reflect.get(globalThis, 'faultPoint');
  Reflect.set(globalThis, 'faultPoint', undefined);
  const result = work();
  Reflect.set(globalThis, 'faultPoint', point);
  return result;
}
