import type { Request } from './requests.js';
import type { Traffic } from './traffic.js';

/** Something that happens to a cluster. It starts with a task on each host, and ends when all is well on all hosts. */
export interface Scenario {
  /** Chooses it in the benchmark and in the tests. */
  readonly name: string;
  /** What must hold. */
  readonly title: string;
  /** Shortens the heartbeat, so that a lost node is soon down. So is one whose swarmd restarts slowly. */
  readonly losesNode?: true;
  /** Lengthens the heartbeat, so that no node is down while a new build starts cold on a busy machine. */
  readonly startsCold?: true;
  /** Whether it needs a cluster that was created with the previous release. */
  readonly startsEarlier?: true;
  /** Throws if the cluster does not converge. */
  run(traffic: Traffic): Promise<Outcome>;
}

export interface Outcome {
  /** From this time on, no request may fail. */
  readonly fromMs: number;
  /** Requests that do not count, because their host is away or their container is being stopped. */
  readonly except?: (request: Request) => boolean;
  /** Times that the benchmark reports, by what they measure. */
  readonly seconds?: Readonly<Record<string, number>>;
}
