import type { DescMethod, DescService } from '@bufbuild/protobuf';

import { wrongLabel, type ServiceSpec } from '../api/index.js';
import type { SwarmError } from '../base/index.js';

/** What the rest of the program must know about one of our additions to SwarmKit. */
export interface Feature {
  readonly labels?: Readonly<Record<string, Label>>;
  /** A function, because describing services takes time that only a manager needs to spend. */
  readonly services?: () => readonly LeaderService[];
}

export interface Label {
  /**
   * What the role deploy may do with it. `free`: set any value. `checked`: set values that the guard allows.
   * `unchanged`: only send back the stored value, because it ties an object to another. `admin`: nothing.
   */
  readonly deploy: 'free' | 'checked' | 'unchanged' | 'admin';
  /** Where it belongs in a service. Labels that change the container belong to that, so a change replaces the tasks. */
  readonly place?: 'service' | 'container';
  /** A valid value for error messages, if users set the label and its check names none. */
  readonly example?: string;
  /** Throws `wrongLabel` for an invalid value. Returns false for one that has no effect. */
  readonly check?: (value: string, spec: ServiceSpec) => unknown;
  /** What happens to the service while a stock manager leads. Absent if nothing does. */
  readonly loss?: string;
  /** Whether a Compose project with the label is deployed under a stock leader, with a warning. Else it is refused. */
  readonly isLossTolerated?: true;
}

/** A service whose calls a follower forwards to the leader. */
export interface LeaderService {
  readonly service: DescService;
  /** Their results include everything that was acknowledged before the call, and they may be repeated. */
  readonly reads?: readonly DescMethod[];
  /** Changes that need such a view too, and are never repeated. */
  readonly freshChanges?: readonly DescMethod[];
  /** Other calls that do no harm if they happen twice. */
  readonly repeatable?: readonly DescMethod[];
}

/** Checks whose errors name the label, with the example from the descriptor. */
export function labelChecks({ labels }: Feature) {
  const wrong = (label: string, value: string, problem: string): SwarmError =>
    wrongLabel(label, value, problem, labels?.[label]?.example ?? '');
  const countOf = (label: string, value: string, least: number, most: number): number => {
    const count = /^\d{1,9}$/.test(value) ? Number(value) : NaN;
    if (count >= least && count <= most) return count;
    throw wrong(label, value, `must be a whole number from ${least} to ${most}`);
  };
  return { wrongLabel: wrong, countOf };
}
