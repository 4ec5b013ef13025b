/** The thread of swarmd that stores and searches logs. */
import { getHeapStatistics } from 'node:v8';
import { parentPort, workerData } from 'node:worker_threads';

import { errorText } from '../base/index.js';
import { SystemClock } from '../platform/clock.js';
import { logFile } from '../platform/log-store/log-file.js';
import { callOn, type ThreadCall, type ThreadReply } from '../platform/log-store/log-thread.js';

/** Only a full collection frees zstd's buffers, and V8 lets a search pile up hundreds of megabytes of them. */
const BUFFER_BYTES_MAX = 24 * 2 ** 20;

const store = logFile(workerData as string, new SystemClock());
const reply = (message: ThreadReply): void => parentPort?.postMessage(message, []);

parentPort?.on('message', ({ id, method, given }: ThreadCall) => {
  if (getHeapStatistics().external_memory > BUFFER_BYTES_MAX) globalThis.gc?.();
  callOn(store, method, given).then(
    (value) => reply({ id, value }),
    (error: unknown) => reply({ id, error: errorText(error) }),
  );
});
