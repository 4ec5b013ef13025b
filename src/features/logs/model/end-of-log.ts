import type { Logs, StoredLogs } from '../../../api/index.js';
import { errorText } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { tailOption } from './search.js';
import { taskIdOf } from './time-order.js';

const LOG_LINES = 20n;

/** A search counts the lines of a replica, whose later tasks have printed some too. */
const SEARCHED_LINES = 1_000;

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

/** The same for a task that was deleted already. Empty if its node has stored none of its lines, or does not answer. */
export async function endOfStoredLog(
  storedLogs: Pick<RpcClient<typeof StoredLogs>, 'searchLogs'>,
  { service, taskId }: Readonly<Record<'service' | 'taskId', string>>,
  signal: AbortSignal,
): Promise<readonly string[]> {
  const search = { services: [service], tail: SEARCHED_LINES };
  const pages = await Array.fromAsync(storedLogs.searchLogs(search, { signal, timeoutMs: LOG_TIMEOUT_MS })).catch(
    () => [],
  );
  const own = pages.flatMap(({ lines }) => lines.filter((line) => taskIdOf(line) === taskId));
  return own.slice(-Number(LOG_LINES)).map(({ data }) => Buffer.from(data).toString());
}
