import { UrlCheck_State } from '../../api/index.js';
import { Code, SwarmError } from '../../base/index.js';
import { awaitUrls, type UrlWait } from '../../features/proxy/client/urls.js';
import {
  answerText,
  CHECK_ADVICE,
  failedUrls,
  pendingUrls,
  urlWarnings,
  waitText,
} from '../../features/proxy/model/url-checks.js';
import { asStep } from './as-step.js';
import type { Session } from './session.js';

/** Prints what the URLs answer after a restore. Throws if one that worked before keeps failing. */
export async function checkRestoredUrls(session: Session, wait: UrlWait): Promise<void> {
  if (wait.serviceIds.length === 0) return;
  const urls = await asStep(session, { label: 'URLs', prefix: '', done: 'checked', isMinor: true }, (show) =>
    awaitUrls(session, wait, async (all) => {
      const waiting = pendingUrls(all).filter(({ status }) => status !== 0);
      if (waiting.length > 0) await show('', { problem: waiting.map(waitText).join('; ') });
    }),
  );
  await session.report.tell(urls.filter(({ state }) => state === UrlCheck_State.ANSWERED).map(answerText));
  for (const warning of urlWarnings(urls)) session.report.warn(warning);
  const [failed] = failedUrls(urls);
  const [pending] = pendingUrls(urls);
  if (failed !== undefined) {
    await session.report.note(CHECK_ADVICE);
    const logs = `${session.command} service logs ${failed.service}`;
    throw new SwarmError(Code.ABORTED, `the data are restored, but ${answerText(failed)}: see ${logs}`);
  }
  if (pending !== undefined)
    throw new SwarmError(Code.DEADLINE_EXCEEDED, `the data are restored; gave up waiting for ${pending.url}`);
}
