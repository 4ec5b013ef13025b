import { closeSync, statfsSync } from 'node:fs';

import { Descriptor, readFully, writeFully } from '../descriptors.js';
import { SystemCalls } from '../system-calls.js';
import type { RoundCalls, RoundPlace } from './protocol.js';
import { RoundReceiver } from './round-receiver.js';
import { describeFiles, RoundSender } from './round-sender.js';

const STDIN = 0;
const STDOUT = 1;

/** The part of the copy process that serves standby copies. */
export function roundCalls(): RoundCalls {
  let sender: RoundSender;
  const write = (data: Uint8Array): void => writeFully(STDOUT, data, null);
  const receiver = () => new RoundReceiver({ system: loadSystem(), freeShare, onStep: () => undefined });
  return {
    beginRound: (volumes) => {
      sender = new RoundSender(volumes, { system: loadSystem(), nowMs: Date.now, write, usedMs });
    },
    livePass: () => sender.livePass(),
    isInstant: () => sender.isInstant(),
    pausedPass: (pause) => sender.pausedPass(pause),
    afterPause: () => sender.afterPause(),
    endRound: (id) => {
      sender.end(id);
      closeSync(STDOUT);
    },
    describe: (root) => {
      write(describeFiles(root, { system: loadSystem(), nowMs: Date.now }));
      closeSync(STDOUT);
    },
    receive: (volumes) => {
      using _ = locked(volumes);
      receiver().receive(volumes, (buffer) => readFully(STDIN, buffer, null) === buffer.length);
    },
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
