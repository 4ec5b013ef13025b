import { ServiceSchema } from '../../../api/index.js';
import { startRun } from '../../../features/jobs/client/cron.js';
import type { Noun } from '../program.js';
import { messageJson, renderJson } from '../render/json.js';
import { resolveService } from '../../../features/resolve.js';
import { followService } from '../service/follow.js';
import { WAIT_OPTIONS } from '../service/options.js';
import type { WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';

/** Adds `service run`. */
export function addRunCommand(noun: Noun): void {
  noun.command<WaitFlags>(
    {
      usage: 'run <service>',
      description: 'Start a run of a cron job now, and wait for it to finish',
      options: WAIT_OPTIONS(),
    },
    (session, [given = ''], flags) => runNow(session, given, flags),
  );
}

async function runNow(session: Session, given: string, flags: WaitFlags): Promise<void> {
  const run = await startRun(session, await resolveService(session, given));
  const name = run.spec?.annotations?.name ?? run.id;
  await session.print(session.flags.json ? renderJson(messageJson(ServiceSchema, run)) : name);
  if (flags.detach !== true) await followService(session, run.id, { aim: 'end' });
}
