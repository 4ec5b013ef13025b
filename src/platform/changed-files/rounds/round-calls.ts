import { closeSync, statfsSync } from 'node:fs';

import { Descriptor, readFully, writeFully } from '../descriptors.js';
import { SystemCalls } from '../system-calls.js';
import type { PassProgress, RoundCalls, RoundNotice, RoundPlace } from './protocol.js';
import { RoundReceiver, type RoundReceiverDeps } from './round-receiver.js';
import { describeFiles, RoundSender } from './round-sender.js';

const STDIN = 0;
const STDOUT = 1;

const PROGRESS_PERIOD_MS = 250;

/** The part of the copy process that serves standby copies and moves. */
export function roundCalls(notify: (notice: RoundNotice) => void): RoundCalls {
  let sender: RoundSender;
  let told = { index: -1, atMs: 0 };
  let writtenBytes = 0;
  const write = (data: Uint8Array): void => {
    writeFully(STDOUT, data, null);
    writtenBytes += data.length;
  };
  const onProgress = (progress: PassProgress): void => {
    if (progress.index === told.index && performance.now() - told.atMs < PROGRESS_PERIOD_MS) return;
    told = { index: progress.index, atMs: performance.now() };
    notify(progress);
  };
  const receiver = (own: Partial<RoundReceiverDeps> = {}) =>
    new RoundReceiver({ system: loadSystem(), freeShare, onStep: () => undefined, ...own });
  return {
    beginRound: (volumes) => {
      sender = new RoundSender(volumes, { system: loadSystem(), nowMs: Date.now, write, usedMs, onProgress });
    },
    livePass: () => sender.livePass(),
    isInstant: () => sender.isInstant(),
    pausedPass: (pause) => sender.pausedPass(pause),
    afterPause: () => sender.afterPause(),
    endRound: (id) => {
      sender.end(id);
      closeSync(STDOUT);
    },
    movePass: (isFinal) => sender.movePass(isFinal),
    endMovePass: (isFinal) => {
      sender.endMovePass(isFinal);
      if (isFinal) closeSync(STDOUT);
      return writtenBytes;
    },
    describe: (root) => {
      write(describeFiles(root, { system: loadSystem(), nowMs: Date.now }));
      closeSync(STDOUT);
    },
    receive: ({ volumes, isMove }) => {
      using _ = locked(volumes);
      const own = isMove ? { freeShare: () => 1, onFlushed: () => notify('flushed') } : {};
      receiver(own).receive(volumes, (buffer) => readFully(STDIN, buffer, null) === buffer.length);
    },
    adopt: ({ round, ...place }) => receiver().adopt(place, round),
    settle: ({ places, verifies }) => {
      using _ = locked(places);
      const settler = receiver();
      for (const place of places) settler.settle(place, verifies);
    },
    usedMs,
  };
}

/** A copy process outlives its swarmd until it has applied its round, so the next one must wait for it. */
function locked(places: readonly RoundPlace[]): Disposable {
  using locks = new DisposableStack();
  const system = loadSystem();
  for (const beside of places.map((place) => place.beside).sort())
    system.lock(locks.use(Descriptor.directoryAt(beside)));
  return locks.move();
}

function loadSystem(): SystemCalls {
  const system = SystemCalls.load();
  if (system === undefined) throw new Error('the library Koffi is missing: install swarmd again');
  return system;
}

function usedMs(): number {
  const { user, system } = process.cpuUsage();
  return (user + system) / 1_000;
}

/** File systems that make inodes as they need them report none. */
function freeShare(directory: string, bytes: number, newFiles: number): number {
  const { blocks, bfree, bavail, bsize, files, ffree } = statfsSync(directory);
  const ofBlocks = (bavail - bytes / bsize) / (blocks - bfree + bavail);
  return files === 0 ? ofBlocks : Math.min(ofBlocks, (ffree - newFiles) / files);
}
