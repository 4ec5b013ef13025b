// The events of deployments and takeovers. All events of one deployment have the same topic and start, so each replaces
// the entry of the one before: "began" becomes "succeeded".

import {
  DeployedService_Change,
  DeployedService_State,
  Deployment_Origin,
  Deployment_State,
  msFromTimestamp,
  Takeover_State,
  type Deployment,
  type Secret,
  type Takeover,
} from '../../../api/index.js';
import { listOf } from '../../../base/index.js';
import { by, type ReadTransaction } from '../../../store/index.js';
import { projectOf, takeovers } from '../../adoption/model/takeovers.js';
import {
  allDeployments,
  isSingleRequest,
  deployedBy,
  hasReleaseFailed,
  isFinished,
  releaseLines,
} from '../../stacks/model/index.js';
import type { TimelineEvent } from './timeline.js';

/** The fields of a deployment's event that do not depend on its result. */
type EventFacts = Omit<TimelineEvent, 'what' | 'tone'>;

interface Result {
  readonly words: string;
  readonly tone: TimelineEvent['tone'];
}

const { UNCHANGED, CREATED, UPDATED, REMOVED } = DeployedService_Change;

/**
 * What the timeline calls a deployment of each origin. Any other origin is a series of single changes to services, and
 * is called an update.
 */
const NOUNS = new Map([
  [Deployment_Origin.DEPLOY, 'deployment'],
  [Deployment_Origin.ROLLBACK, 'rollback'],
  [Deployment_Origin.AUTOMATIC_ROLLBACK, 'rollback'],
  [Deployment_Origin.NEW_DATA, 'change of data'],
]);

const NO_RESULT_YET: Result = { words: 'began', tone: 'note' };

const DEPLOYMENT_RESULTS = new Map<Deployment_State, Result>([
  [Deployment_State.SUCCEEDED, { words: 'succeeded', tone: 'ok' }],
  [Deployment_State.FAILED, { words: 'failed', tone: 'failed' }],
  [Deployment_State.OVERTAKEN, { words: 'was overtaken', tone: 'warning' }],
]);

const TAKEOVER_RESULTS = new Map<Takeover_State, Result>([
  [Takeover_State.FINISHING, { words: 'succeeded', tone: 'ok' }],
  [Takeover_State.ADOPTED, { words: 'succeeded', tone: 'ok' }],
  [Takeover_State.REVERTING, { words: 'failed, and is going back to Compose', tone: 'failed' }],
  [Takeover_State.REVERTED, { words: 'failed, and went back to Compose', tone: 'failed' }],
]);

/**
 * The text that identifies one version of a service's spec in an entry's `specVersions`. It links the entry of a
 * deployment to the entries of the changes that the deployment has made.
 * @param version undefined for the removal of the service.
 */
export function specVersionKey(serviceId: string, version: bigint | undefined): string {
  return `${serviceId} ${version ?? 'removed'}`;
}

/** The events of all deployments and takeovers whose records the store still has. */
export function storedDeploymentEvents(tx: ReadTransaction): readonly TimelineEvent[] {
  // Deployments from before a stack's last takeover are skipped. One of them may have been an earlier takeover, whose
  // record is gone, and its entry must not be replaced by that of an ordinary deployment.
  const followsLastTakeover = ({ stack, startedAt }: Deployment): boolean =>
    msFromTimestamp(startedAt) >= (takeovers.get(tx, stack)?.startedMs ?? 0);
  const ofDeployments = allDeployments(tx)
    .filter(followsLastTakeover)
    .map((deployment) => deploymentEvent(tx, deployment));
  const ofTakeovers = tx.find('secret', by.all()).filter(takeovers.holds).map(takeoverEvent);
  return [...ofDeployments, ...ofTakeovers].filter((event) => event !== undefined);
}

/**
 * The event for the current state of a deployment. Undefined if other events describe it better. That is so for a
 * change of a single service, for mere removals of services, and for a takeover that has its result.
 */
export function deploymentEvent(tx: ReadTransaction, deployment: Deployment): TimelineEvent | undefined {
  const { stack, origin, state, order } = deployment;
  const facts = factsOf(deployment);
  const takeover = takeovers.get(tx, stack);
  if (takeover !== undefined && order?.id === takeover.orderId) {
    if (takeover.state !== Takeover_State.SWITCHING) return undefined;
    return withResult({ ...facts, endMs: facts.startMs }, takeoverName(takeover), NO_RESULT_YET);
  }

  const { changed, removed } = changedServices(deployment);
  const isGroupOfChanges = changed.length > 0 && changed.length + removed.length > 1;
  if (!isSingleRequest(deployment) && !isGroupOfChanges) return undefined;
  const name = `${NOUNS.get(origin) ?? 'update'} of ${stack}`;
  const hasFailedLater = state === Deployment_State.SUCCEEDED && deployment.services.some(hasReleaseFailed);
  if (hasFailedLater) return withResult(facts, name, { words: 'failed during its watch', tone: 'failed' });
  return withResult(facts, name, DEPLOYMENT_RESULTS.get(state) ?? NO_RESULT_YET);
}

/**
 * The event for the result of a takeover, which replaces the entry of its deployment. Undefined while there is no
 * result.
 * @param secret the internal secret that holds the takeover's record.
 */
export function takeoverEvent(secret: Secret): TimelineEvent | undefined {
  const takeover = takeovers.recordIn(secret);
  const result = TAKEOVER_RESULTS.get(takeover.state);
  if (result === undefined) return undefined;
  const { stack } = projectOf(takeover);
  // A takeover that has failed early has no deployment.
  const facts: EventFacts = takeover.deployment
    ? factsOf(takeover.deployment)
    : { topic: `takeover ${stack}`, kind: 'deployment', startMs: takeover.startedMs, stack };
  const endMs = Math.max(facts.startMs, msFromTimestamp(secret.meta?.updatedAt));
  return withResult({ ...facts, endMs }, takeoverName(takeover), result);
}

function withResult(facts: EventFacts, name: string, { words, tone }: Result): TimelineEvent {
  return { ...facts, tone, what: `${name} ${words}` };
}

function takeoverName(takeover: Takeover): string {
  const { project, stack } = projectOf(takeover);
  return `adoption of the Compose project ${project}${project === stack ? '' : ` as ${stack}`}`;
}

function factsOf(deployment: Deployment): EventFacts {
  const { stack, number, services } = deployment;
  const startMs = msFromTimestamp(deployment.startedAt);
  const specVersions = services
    .filter(({ change }) => change !== UNCHANGED)
    .map(({ serviceId, change, specVersion }) =>
      specVersionKey(serviceId, change === REMOVED ? undefined : specVersion),
    );
  return {
    topic: `deployment ${stack} ${number}`,
    kind: 'deployment',
    startMs,
    endMs: isFinished(deployment) ? Math.max(startMs, msFromTimestamp(deployment.endedAt)) : startMs,
    why: detailsOf(deployment),
    author: deployedBy(deployment),
    stack,
    specVersions,
  };
}

/**
 * Lists the services that have failed, changed or been removed. The deployment's own reason for a failure is left out,
 * because it contains log lines, which the timeline must not store.
 */
function detailsOf(deployment: Deployment): string {
  const { order, services } = deployment;
  const { changed, removed } = changedServices(deployment);
  const failed = services.filter(({ state }) => state === DeployedService_State.FAILED).map(({ name }) => name);
  const details = [
    failed.length > 0 && `${listOf(failed)} failed`,
    ...releaseLines({ ...deployment, services: services.filter(hasReleaseFailed) }),
    order?.commit && `commit ${order.commit}`,
    changed.length > 0 && `changes: ${listOf(changed)}`,
    removed.length > 0 && `removes: ${listOf(removed)}`,
    changed.length + removed.length === 0 && 'no service changed',
  ];
  return details.filter(Boolean).join('; ');
}

/** The names of the services that a deployment creates or updates, and of those that it removes. */
function changedServices({ services }: Deployment): Readonly<Record<'changed' | 'removed', readonly string[]>> {
  const namesWith = (...changes: readonly DeployedService_Change[]): readonly string[] =>
    services.filter(({ change }) => changes.includes(change)).map(({ name }) => name);
  return { changed: namesWith(CREATED, UPDATED), removed: namesWith(REMOVED) };
}
