import { ServiceSchema, type Service } from '../../../api/index.js';
import { Code, SwarmError, refusal } from '../../../base/index.js';
import {
  askByLabel,
  isCronJob,
  readRuns,
  skippedTimes,
  type SkippedTimes,
} from '../../../features/automation/manager/index.js';
import { CRON_RUN_LABEL } from '../../../features/automation/model/index.js';
import type { Noun } from '../program.js';
import { messageJson, renderJson } from '../render/json.js';
import { resolveService } from '../resolve.js';
import { followService } from '../service/follow.js';
import { WAIT_OPTIONS } from '../service/options.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';

/** Adds `service run`. */
export function addRunCommand(noun: Noun): void {
  noun.command<WaitFlags>(
    {
      usage: 'run <service>',
      description: 'Start a run of a cron job now, and wait for its end',
      options: WAIT_OPTIONS(),
    },
    (session, [given = ''], flags) => runNow(session, given, flags),
  );
}

async function runNow(session: Session, given: string, flags: WaitFlags): Promise<void> {
  const timeoutMs = timeoutOf(flags);
  const run = await startRun(session, given);
  const name = run.spec?.annotations?.name ?? run.id;
  await session.print(session.flags.json ? renderJson(messageJson(ServiceSchema, run)) : name);
  if (flags.detach !== true) await followService(session, run.id, { aim: 'end', timeoutMs });
}

/** Starts a run of a cron job, and returns it. */
export async function startRun(session: Session, given: string): Promise<Service> {
  const changed = await askByLabel(
    session,
    () => resolveService(session, given),
    { label: CRON_RUN_LABEL, value: 'now' },
    (service) => {
      if (isCronJob(service)) return;
      const text = `service ${given} is no cron job: give it the label com.swarmkit.cron, such as com.swarmkit.cron="0 3 * * *"`;
      throw refusal(text);
    },
  );
  // Objects written in the same transaction have the same timestamp.
  const runs = await readRuns(session, [changed]);
  const run = runs.find(({ meta }) => meta?.createdAt !== undefined && isSameMoment(meta.createdAt, changed.meta));
  if (run === undefined) throw new SwarmError(Code.ABORTED, `service ${given}: the run is already gone`);
  return run;
}

function isSameMoment(at: { readonly seconds: bigint; readonly nanos: number }, changed: Service['meta']): boolean {
  return at.seconds === changed?.updatedAt?.seconds && at.nanos === changed.updatedAt.nanos;
}

export async function skippedBy({ control, call }: Session, service: Service): Promise<readonly SkippedTimes[]> {
  if (!isCronJob(service)) return [];
  const { resources } = await control.listResources({ filters: { idPrefixes: [service.id] } }, call);
  return skippedTimes(resources, service);
}
