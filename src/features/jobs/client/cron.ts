import { nameOf, type Service } from '../../../api/index.js';
import { Code, refusal, SwarmError } from '../../../base/index.js';
import { isCronJob } from '../../../specs/job-kinds.js';
import { readService, type Connection } from '../../connection.js';
import { askByLabel } from '../../automation/manager/index.js';
import { readRuns, skippedTimes, type SkippedTimes } from '../manager/index.js';
import { CRON_RUN_LABEL } from '../model/labels.js';

/** Starts a run of a cron job, and returns it. */
export async function startRun(connection: Connection, job: Service): Promise<Service> {
  const name = nameOf(job);
  const changed = await askByLabel(
    connection,
    () => readService(connection, job.id),
    { label: CRON_RUN_LABEL, value: 'now' },
    (service) => {
      if (isCronJob(service)) return;
      const text = `service ${name} is not a cron job: give it the label com.swarmkit.cron, such as com.swarmkit.cron="0 3 * * *"`;
      throw refusal(text);
    },
  );
  // Objects written in the same transaction have the same timestamp.
  const runs = await readRuns(connection, [changed]);
  const run = runs.find(({ meta }) => meta?.createdAt !== undefined && isSameMoment(meta.createdAt, changed.meta));
  if (run === undefined) throw new SwarmError(Code.ABORTED, `service ${name}: the run is already gone`);
  return run;
}

function isSameMoment(at: { readonly seconds: bigint; readonly nanos: number }, changed: Service['meta']): boolean {
  return at.seconds === changed?.updatedAt?.seconds && at.nanos === changed.updatedAt.nanos;
}

export async function skippedBy({ control, call }: Connection, service: Service): Promise<readonly SkippedTimes[]> {
  if (!isCronJob(service)) return [];
  const { resources } = await control.listResources({ filters: { idPrefixes: [service.id] } }, call);
  return skippedTimes(resources, service);
}
