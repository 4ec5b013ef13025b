import { StoredLogs, type LogPage } from '../../../api/index.js';
import { errorText, reportBug, runTogether, sleep, type Clock, type FeatureLog } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

/**
 * How often an empty report is sent. It tells the leader that a slow search is still running, and the answer tells the
 * node whether the search is still wanted.
 */
const KEEP_ALIVE_MS = 3_000;

/**
 * Sends the pages that answer a request of the leader. The leader answers each report only when the client has taken
 * the page, so a slow client slows the search down.
 */
export async function sendPages(
  orderId: string,
  pages: (signal: AbortSignal) => AsyncIterable<LogPage>,
  { channel, clock, log }: { readonly channel: RpcChannel; readonly clock: Clock; readonly log: FeatureLog },
  session: AbortSignal,
): Promise<void> {
  const { reportLogs } = createClient(StoredLogs, channel);
  const send = async (signal: AbortSignal): Promise<void> => {
    let error = '';
    try {
      for await (const page of pages(signal)) {
        const { isWanted } = await reportLogs({ orderId, page }, { signal });
        if (!isWanted) return;
      }
    } catch (cause) {
      signal.throwIfAborted();
      reportBug(log, cause);
      error = errorText(cause);
    }
    await reportLogs({ orderId, isLast: true, error }, { signal });
  };
  const keepAlive = async (signal: AbortSignal): Promise<void> => {
    for (;;) {
      await sleep(clock, KEEP_ALIVE_MS, signal);
      const { isWanted } = await reportLogs({ orderId }, { signal });
      if (!isWanted) return;
    }
  };
  await runTogether(session, [send, keepAlive]).catch((error: unknown) =>
    log.debug({ error: errorText(error) }, 'cannot send stored logs'),
  );
}
