import { StoredLogs, type LogPage } from '../../../api/index.js';
import { errorText, reportBug, runTogether, sleep, type Clock, type FeatureLog } from '../../../base/index.js';
import { createClient, type RpcChannel } from '../../../rpc/index.js';

/** A long search without matches tells the leader that it goes on, and learns whether it should. */
const KEEP_ALIVE_MS = 3_000;

/** Answers an order, as fast as the reader takes the pages. */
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
      for await (const page of pages(signal)) if (!(await reportLogs({ orderId, page }, { signal })).isWanted) return;
    } catch (cause) {
      signal.throwIfAborted();
      reportBug(log, cause);
      error = errorText(cause);
    }
    await reportLogs({ orderId, isLast: true, error }, { signal });
  };
  const keepAlive = async (signal: AbortSignal): Promise<void> => {
    do await sleep(clock, KEEP_ALIVE_MS, signal);
    while ((await reportLogs({ orderId }, { signal })).isWanted);
  };
  await runTogether(session, [send, keepAlive]).catch((error: unknown) =>
    log.debug({ error: errorText(error) }, 'cannot send stored logs'),
  );
}
