// The releases in a deployment's record, and the words for their verdicts. Every place that shows one uses these.
import {
  Deployment_Origin,
  minuteText,
  Release_Step,
  Release_Symptom,
  type DeployedService,
  type Deployment,
  type Release,
  type RequestTally,
  type Service,
} from '../../../api/index.js';
import { cached, counted, MINUTE_MS } from '../../../base/index.js';
import { taskDigest } from './stack-health.js';

/** With fewer requests, even a version that fails every third one may have shown no error. */
const JUDGED_REQUESTS_MIN = 20;

export const WATCH_MS = 15 * MINUTE_MS;

/** An entry whose new version takes over from a running one. */
export type ReleasedService = DeployedService & { readonly release: Release };

export function releasedServices(deployment: Pick<Deployment, 'services'> | undefined): readonly ReleasedService[] {
  return deployment?.services.filter((entry): entry is ReleasedService => entry.release !== undefined) ?? [];
}

/** The release of this service, and those that have it as a worker. */
export function releasesAbout(deployment: Deployment | undefined, serviceId: string): readonly ReleasedService[] {
  return (
    (deployment &&
      releasesByService(deployment.services)
        .get(serviceId)
        ?.map(({ entry }) => entry)) ??
    []
  );
}

const releasesByService = cached((services: DeployedService[]) =>
  Map.groupBy(
    releasedServices({ services }).flatMap((entry) =>
      [entry.serviceId, ...entry.release.workerIds].map((id) => ({ id, entry })),
    ),
    ({ id }) => id,
  ),
);

/**
 * The deployment whose releases are in force, or the rollback that has resumed their watch. Later changes of single
 * services, such as scaling, do not end them.
 */
export function releasingDeployment(history: readonly Deployment[]): Deployment | undefined {
  return history.findLast(
    ({ origin, services }) => origin === Deployment_Origin.DEPLOY || services.some(({ release }) => release),
  );
}

/** The deployment with which a watch has begun, and whose way back undoes it. Later ones only continue that watch. */
export function firstOfWatch(
  history: readonly Deployment[],
  deployment: Deployment,
  { taskDigest: digest, watchedUntilMs }: Release,
): Deployment {
  const isSame = ({ release }: ReleasedService): boolean =>
    release.taskDigest === digest && release.watchedUntilMs === watchedUntilMs;
  return history.find((one) => watchedUntilMs > 0 && releasedServices(one).some(isSame)) ?? deployment;
}

/** The release that judges the version which the service runs now, or that has failed with it. */
export function releaseOfVersion(deployment: Deployment | undefined, service: Service): Release | undefined {
  const release = releasesAbout(deployment, service.id).find(({ serviceId }) => serviceId === service.id)?.release;
  const isInForce = release?.step !== Release_Step.OVER && release?.taskDigest === taskDigest(service.spec?.task);
  return isInForce ? release : undefined;
}

/** Whether the rollout is complete, and the version has yet to pass its watch. */
export function isWatched(release: Release | undefined): boolean {
  return release?.step === Release_Step.WATCH || release?.step === Release_Step.DOUBT;
}

export function hasReleaseFailed({ release }: DeployedService): boolean {
  return release !== undefined && release.failure !== Release_Symptom.NO_SYMPTOM;
}

/** Whether the watch sees a symptom that no outage of both versions explains, and that awaits its verdict. */
export function isSuspect(release: Release | undefined): boolean {
  if (release === undefined || release.haveBothFailed) return false;
  const { step, unjudged } = release;
  return step === Release_Step.DOUBT || (step === Release_Step.WATCH && unjudged !== Release_Symptom.NO_SYMPTOM);
}

/** Why a release has failed, such as `10 of 31 requests failed in the new version, 0 of 96 in the old`. */
export function releaseFailureText(release: Release): string {
  switch (release.failure) {
    case Release_Symptom.ERRORS:
    case Release_Symptom.SLOWNESS:
      return countsText(release, release.failure);
    case Release_Symptom.CRASHES:
      return 'the new version keeps crashing';
    case Release_Symptom.URL_CHECK:
      return `${release.failedCheck} in the new version, but works in the old`;
    case Release_Symptom.NO_SYMPTOM:
      return '';
  }
}

/** What is known about a release so far. Empty if it has not failed, and has no requests to tell of. */
export function releaseText(release: Release): string {
  if (release.failure !== Release_Symptom.NO_SYMPTOM) return releaseFailureText(release);
  const wasCutShort = release.step === Release_Step.OVER && release.watchedUntilMs === 0;
  if (!release.isRouted || wasCutShort) return '';
  const requests = release.newVersion?.requests ?? 0;
  const verdict =
    requests < JUDGED_REQUESTS_MIN
      ? `not judged: ${counted(requests, 'request')}`
      : countsText(release, release.unjudged);
  return isWatched(release) ? `${verdict}; watched until ${minuteText(release.watchedUntilMs)}` : verdict;
}

/** A line for each release of the deployment that has something to tell. */
export function releaseLines(deployment: Deployment, nameOf = (name: string) => name): readonly string[] {
  return releasedServices(deployment).flatMap(({ name, release }) => {
    const text = releaseText(release);
    return text === '' ? [] : `${nameOf(name)}: ${text}`;
  });
}

/** The slow requests of each version for that symptom, and otherwise the failed ones. */
export function countsText({ newVersion, oldVersion, usual }: Release, symptom: Release_Symptom): string {
  const [field, verb] =
    symptom === Release_Symptom.SLOWNESS
      ? (['slow', `took over ${usual?.slowSeconds} s`] as const)
      : (['errors', 'failed'] as const);
  const share = (tally: RequestTally | undefined): string => `${tally?.[field] ?? 0} of ${tally?.requests ?? 0}`;
  const ofOld = oldVersion?.requests ? `, ${share(oldVersion)} in the old` : '';
  return `${share(newVersion)} requests ${verb} in the new version${ofOld}`;
}
