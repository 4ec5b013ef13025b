import type { Duration } from '@bufbuild/protobuf/wkt';
import { durationFromNs } from '../../../api/index.js';
import { readDurationNs } from '../../../base/index.js';
import type { Amount, Named } from './project.js';
import type { Remarks } from './remarks.js';

/**
 * Converts the values below one key of a stack file, such as `services.web.deploy`, for a spec. An invalid value is
 * refused under its full key, and a default is returned, so that the caller continues and finds all mistakes.
 */
export class Values {
  constructor(
    private readonly key: string,
    private readonly remarks: Remarks,
  ) {}

  /** Returns the reader for the values below a subkey. */
  at(key: string | number): Values {
    return new Values(`${this.key}.${key}`, this.remarks);
  }

  refuse(text: string): undefined {
    this.remarks.refuse(this.key, text);
  }

  /** Looks a keyword up in `choices`, and refuses an unknown keyword. The first choice is the default. */
  word<T>(key: string, given: string | undefined, choices: Named<T>): T {
    const [first] = Object.values(choices) as [T];
    if (given === undefined || given === '') return first;
    if (Object.hasOwn(choices, given)) return choices[given] as T;
    return this.at(key).refuse(`a swarm has no "${given}": write one of ${Object.keys(choices).join(', ')}`) ?? first;
  }

  duration(key: string, given: string | undefined): Duration | undefined {
    if (given === undefined) return undefined;
    const ns = readDurationNs(given);
    return ns === undefined ? this.at(key).refuse('write a duration of 0s or more, such as 1m30s') : durationFromNs(ns);
  }

  /** Like `duration`, but returns undefined for 0. It is for the fields that a spec omits if they are 0. */
  positiveDuration(key: string, given: string | undefined): Duration | undefined {
    return readDurationNs(given ?? '') === 0n ? undefined : this.duration(key, given);
  }

  /**
   * Reads a number of 0 or more. An absent number is 0.
   * @param scale the factor from the file's unit to the spec's, such as 1e9 from CPUs to nano-CPUs.
   */
  amount(key: string, given: Amount | undefined, scale = 1): bigint {
    const amount = Math.round(Number(given ?? 0) * scale);
    if (Number.isFinite(amount) && amount >= 0) return BigInt(amount);
    return this.at(key).refuse(`a swarm does not accept ${given}: write a number of 0 or more, or remove it`) ?? 0n;
  }
}

/** Converts all values of a mapping to strings, because labels and options in a spec are strings. */
export function textsOf(named: Named<Amount | null | undefined> | undefined): Record<string, string> {
  return Object.fromEntries(Object.entries(named ?? {}).map(([name, value]) => [name, String(value ?? '')]));
}

/** Sorts items by the UTF-8 bytes of their names, as the docker command does. */
export function sortedBy<T>(items: readonly T[], nameOf: (item: T) => string): T[] {
  return items.toSorted((a, b) => Buffer.compare(Buffer.from(nameOf(a)), Buffer.from(nameOf(b))));
}
