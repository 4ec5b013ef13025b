import { getPriority, setPriority } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';

import { errorText } from '../../base/index.js';
import { DockerClient } from '../docker-client/index.js';
import { thaw } from '../system/freezer.js';
import { ChangedFiles } from './changed-files.js';
import type { CopyCalls, CopyMessage, CopyRequest, CopyResponse } from './protocol.js';
import { roundCalls } from './rounds/round-calls.js';

/** The engine may carry out a request to pause after swarmd has ended, so the request to resume is repeated. */
const RESUME_DELAYS_MS = [0, 200, 1_000, 3_000];

const ENGINE_TIMEOUT_MS = 30_000;

/** While an application waits for the copy, that goes before other programs. */
const URGENT_NICE = -10;

/** Answers the calls of the swarmd that has started this process. */
export function serveCopies(): void {
  let files: ChangedFiles;
  let guarded: Parameters<CopyCalls['guard']>[0] | undefined;
  let timer: NodeJS.Timeout | undefined;
  const usualNice = getPriority();
  const resume = async (): Promise<void> => {
    if (guarded === undefined) return;
    const client = new DockerClient(guarded.engineAddr);
    const signal = AbortSignal.timeout(ENGINE_TIMEOUT_MS);
    await Promise.allSettled([
      ...guarded.freezers.map(thaw),
      ...guarded.ids.map((id) => client.json({ method: 'POST', path: `/containers/${id}/unpause` }, signal)),
    ]);
    client.close();
  };
  const calls: CopyCalls = {
    ...roundCalls((notice) => tell({ notice })),
    start: (options) => (files = new ChangedFiles(options)).rootInode,
    update: (pause) => files.update(pause),
    listUnchanged: (name) => files.listUnchanged(name),
    guard: (paused) => {
      clearTimeout(timer);
      guarded = paused.ids.length + paused.freezers.length === 0 ? undefined : paused;
      timer = guarded && setTimeout(() => void resume(), paused.limitMs);
      trySetPriority(guarded === undefined ? usualNice : URGENT_NICE);
    },
  };
  const answer = ({ id, method, argument }: CopyRequest): CopyResponse => {
    try {
      return { id, result: calls[method](argument as never) };
    } catch (error) {
      return { id, error: errorText(error) };
    }
  };
  const end = async (): Promise<void> => {
    for (const delayMs of guarded === undefined ? [] : RESUME_DELAYS_MS) await delay(delayMs).then(resume);
    process.exit();
  };
  process.on('message', (request: CopyRequest) => tell(answer(request)));
  for (const event of ['disconnect', 'SIGTERM']) process.once(event, () => void end());
}

/** Without a callback, a message to a swarmd that has ended would end this process too early. */
function tell(message: CopyMessage): void {
  process.send?.(message, () => undefined);
}

function trySetPriority(nice: number): void {
  try {
    setPriority(nice);
  } catch {
    // In a container, root lacks CAP_SYS_NICE.
  }
}
