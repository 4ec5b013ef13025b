import type { Logs } from '../../../api/index.js';
import { errorText } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { tailOption } from './search.js';

const LOG_LINES = 20n;

/** The time limit for reading the log, because the node of a failed task may not answer. */
const LOG_TIMEOUT_MS = 20_000;

/** The last lines of a task's container, for the report of a failure. If reading fails, `logError` says why. */
export async function endOfLog(
  logs: RpcClient<typeof Logs>,
  taskId: string,
  signal: AbortSignal,
): Promise<{ readonly lastLines: readonly string[]; readonly logError?: string }> {
  const request = { selector: { taskIds: [taskId] }, options: { follow: false, tail: tailOption(LOG_LINES) } };
  const lastLines: string[] = [];
  try {
    for await (const { messages } of logs.subscribeLogs(request, { signal, timeoutMs: LOG_TIMEOUT_MS })) {
      lastLines.push(...messages.map(({ data }) => Buffer.from(data).toString()));
    }
    return { lastLines };
  } catch (error) {
    return { lastLines, logError: errorText(error) };
  }
}
