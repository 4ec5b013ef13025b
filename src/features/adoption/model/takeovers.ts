import {
  AdoptedProjectSchema,
  create,
  DeployedService_Change,
  fromBinary,
  msFromTimestamp,
  Takeover_State,
  TakeoverSchema,
  toBinary,
  withCaseKept,
  type AdoptedProject,
  type Deployment,
  type Takeover,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { secretKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';

const stored = secretKind('com.swarmkit.takeover/', ({ spec }) =>
  fromBinary(TakeoverSchema, spec?.data ?? new Uint8Array()),
);

/**
 * Reads and writes the record of each stack's last takeover. The record is stored as an internal secret, because it
 * holds the project's variables.
 */
export const takeovers = {
  all: stored.all,
  holds: stored.holds,
  recordIn: stored.recordIn,
  get: (tx: ReadTransaction, stack: string): Takeover | undefined => stored.get(tx, withCaseKept(stack)),
  put: (tx: WriteTransaction, random: Random, takeover: Takeover): void =>
    stored.put(tx, random, withCaseKept(projectOf(takeover).stack), toBinary(TakeoverSchema, takeover)),
};

/** The Compose project that is taken over, with its node and the name of its stack. */
export function projectOf({ request }: Pick<Takeover, 'request'>): AdoptedProject {
  return request?.project ?? create(AdoptedProjectSchema);
}

export function isUnderWay({ state }: Takeover): boolean {
  return state !== Takeover_State.ADOPTED && state !== Takeover_State.REVERTED;
}

/**
 * Whether the takeover is what a command that follows the stack should show: it is under way, or it was reverted and no
 * deployment has followed. The revert's own removal of the services does not count as a deployment.
 */
export function isLatest(takeover: Takeover, deployments: readonly Deployment[]): boolean {
  const isLater = ({ order, startedAt, services }: Deployment): boolean =>
    order?.id !== takeover.orderId &&
    msFromTimestamp(startedAt) > takeover.startedMs &&
    services.some(({ change }) => change !== DeployedService_Change.REMOVED);
  return isUnderWay(takeover) || (takeover.state === Takeover_State.REVERTED && !deployments.some(isLater));
}

/** The record without the project's variables, which may hold passwords. */
export function withoutVariables(takeover: Takeover): Takeover {
  return { ...takeover, request: takeover.request && { ...takeover.request, variables: [] } };
}
