/** The thread of swarmd that stores and searches logs. */
import { parentPort, workerData } from 'node:worker_threads';

import { errorText } from '../base/index.js';
import { SystemClock } from '../platform/clock.js';
import { logFile } from '../platform/log-store/log-file.js';
import type { ThreadCall, ThreadReply } from '../platform/log-store/log-thread.js';

const store = logFile(workerData as string, new SystemClock());
const reply = (message: ThreadReply): void => parentPort?.postMessage(message, []);

parentPort?.on('message', ({ id, method, given }: ThreadCall) => {
  (store[method] as (...given: readonly unknown[]) => Promise<unknown>)(...given).then(
    (value) => reply({ id, value }),
    (error: unknown) => reply({ id, error: errorText(error) }),
  );
});
