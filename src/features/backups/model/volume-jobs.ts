import { stackOf, type Service } from '../../../api/index.js';
import { Code, SwarmError } from '../../../base/index.js';
import { backedUpBy, ownSeries } from './backup-job.js';
import { authorOf, SECRET_FILE } from './job-settings.js';
import { usualName } from './series.js';

/** Of several jobs the newest: a renamed stack may have left one. That of a user who was only granted the volume comes last. */
export function jobOfVolume(jobs: readonly Service[], volume: string): Service | undefined {
  const version = ({ meta }: Service): bigint => meta?.version?.index ?? 0n;
  const isGuest = ({ spec }: Service): boolean =>
    authorOf(spec) !== undefined && !volume.startsWith(`${stackOf(spec)}_`);
  return jobs
    .filter((job) => backedUpBy(job) === volume)
    .sort((a, b) => Number(isGuest(a)) - Number(isGuest(b)) || Number(version(b) - version(a)))[0];
}

/** A file may have given the job's volume the name of a restored copy, and people still ask by the first. */
export function jobFor(jobs: readonly Service[], volume: string): Service | undefined {
  const hadName = (job: Service): boolean => {
    const series = ownSeries(job);
    return series !== undefined && usualName(series) === volume;
  };
  return jobOfVolume(jobs, volume) ?? jobs.find(hadName);
}

export function noJob(volume: string, jobs: readonly Service[], remedy: string): SwarmError {
  const others = jobs.map(backedUpBy).sort((a = '', b = '') => a.localeCompare(b));
  const known = others.length === 0 ? '' : ` (these have one: ${others.join(', ')})`;
  const isStack = jobs.some(({ spec }) => stackOf(spec) === volume);
  const advice = isStack ? `${volume} is a stack, so name its volumes` : remedy;
  return new SwarmError(Code.NOT_FOUND, `volume ${volume} has no backup job of swarmctl${known}: ${advice}`);
}

/** @param volume empty if the user has named none. */
export function noRepository(volume: string, jobs: readonly Service[]): SwarmError {
  if (volume === '') return new SwarmError(Code.NOT_FOUND, 'name a volume, or list a whole repository with --secret');
  const remedy = `if its stack is gone, run docker secret create NAME ${SECRET_FILE}, and add --secret NAME`;
  return noJob(volume, jobFor(jobs, volume) === undefined ? jobs : [], remedy);
}
