import {
  AdoptedProjectSchema,
  create,
  fromBinary,
  Takeover_State,
  TakeoverSchema,
  toBinary,
  withCaseKept,
  type AdoptedProject,
  type Takeover,
} from '../../../api/index.js';
import type { Random } from '../../../base/index.js';
import { secretKind, type ReadTransaction, type WriteTransaction } from '../../../store/index.js';

const stored = secretKind('com.swarmkit.takeover/', ({ spec }) =>
  fromBinary(TakeoverSchema, spec?.data ?? new Uint8Array()),
);

export const takeovers = {
  all: stored.all,
  get: (tx: ReadTransaction, stack: string): Takeover | undefined => stored.get(tx, withCaseKept(stack)),
  put: (tx: WriteTransaction, random: Random, takeover: Takeover): void =>
    stored.put(tx, random, withCaseKept(projectOf(takeover).stack), toBinary(TakeoverSchema, takeover)),
};

export function projectOf({ request }: Pick<Takeover, 'request'>): AdoptedProject {
  return request?.project ?? create(AdoptedProjectSchema);
}

export function isUnderWay({ state }: Takeover): boolean {
  return state !== Takeover_State.ADOPTED && state !== Takeover_State.REVERTED;
}
