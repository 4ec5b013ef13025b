/** The program of a `FileThread`. It opens one SQLite file, and answers the calls for it in their order. */
import { getHeapStatistics } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';

import { Code, errorText, isSwarmError } from '../base/index.js';
import { SystemClock } from '../platform/clock.js';
import { logFile } from '../platform/log-store/log-file.js';
import type { ThreadCall, ThreadFile, ThreadReply } from '../platform/storage/file-thread.js';
import { SqliteHistoryFile } from '../platform/storage/history-file.js';
import { SqliteTaskFile } from '../platform/storage/task-file.js';

/** Only a full collection frees zstd's buffers, and V8 lets a search pile up hundreds of megabytes of them. */
const BUFFER_BYTES_MAX = 24 * 2 ** 20;

type Method = (...given: readonly unknown[]) => Promise<unknown>;

function open({ kind, path }: ThreadFile): object {
  switch (kind) {
    case 'tasks':
      return new SqliteTaskFile(path);
    case 'history':
      return new SqliteHistoryFile(path, new SystemClock());
    case 'logs':
      return logFile(path, new SystemClock());
  }
}

const file = open(workerData as ThreadFile);
const reply = (message: ThreadReply): void => parentPort?.postMessage(message, []);

parentPort?.on('message', ({ id, method, given }: ThreadCall) => {
  if (getHeapStatistics().external_memory > BUFFER_BYTES_MAX) globalThis.gc?.();
  (Reflect.get(file, method) as Method).call(file, ...given).then(
    (value) => reply({ id, value }),
    (error: unknown) =>
      reply({ id, error: { code: isSwarmError(error) ? error.code : Code.UNAVAILABLE, message: errorText(error) } }),
  );
});
