// A version whose requests have got worse is no way back, also if somebody replaces it before its verdict.
import { createdMs, msFromTimestamp, type Deployment, type Service } from '../../../../api/index.js';
import { MINUTE_MS } from '../../../../base/index.js';
import type { ReadTransaction } from '../../../../store/index.js';
import { siteStates } from '../../../proxy/model/site-states.js';
import {
  deploymentsOf,
  isSuspect,
  releaseOfVersion,
  releasingDeployment,
  WATCH_MS,
  type StackRevision,
} from '../../../stacks/model/index.js';
import { revisionsOfVersion } from './stack-revision.js';

/** Single changes get their revision only after a quiet time, so their errors may begin this long before it. */
const RECORDING_MS = MINUTE_MS;

interface Stack {
  readonly tx: ReadTransaction;
  readonly services: readonly Service[];
  readonly revisions: readonly StackRevision[];
  readonly latest: Deployment;
}

/** The revisions of the stack's current version, if it is under suspicion. */
export function suspectRevisions({ tx, services, revisions, latest }: Stack): readonly StackRevision[] {
  const releasing = releasingDeployment(deploymentsOf(tx, latest.stack));
  const isDoubted = services.some((service) => isSuspect(releaseOfVersion(releasing, service)));
  const errors = siteStates(tx).lastingErrors.filter(({ serviceId }) => services.some(({ id }) => id === serviceId));
  if (!isDoubted && errors.length === 0) return [];
  const own = revisionsOfVersion(revisions, services);
  const [first] = own;
  // A rollback is never judged, and a first version is the only one that there is to go back to.
  if (first === undefined || first.from !== undefined || first === revisions[0]) return [];
  const delays = errors.map(({ since }) => msFromTimestamp(since) - createdMs(first.resource));
  const isBlamed = isDoubted || delays.some((ms) => ms > -RECORDING_MS && ms < WATCH_MS);
  return isBlamed ? own.filter(({ state }) => state !== 'failed') : [];
}
