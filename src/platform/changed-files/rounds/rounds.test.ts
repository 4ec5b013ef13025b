import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import * as fs from 'node:fs';

import { describe, expect, it, onTestFinished } from 'vitest';

import { randomInt } from '../../../base/index.js';
import { needs } from '../../../base/needs.test-helper.js';
import { SeededRandom } from '../../../sim/random.js';
import { SystemCalls } from '../system-calls.js';
import type { RoundPlace } from './protocol.js';
import { RoundReceiver, type RoundReceiverDeps } from './round-receiver.js';
import { describeFiles, RoundSender } from './round-sender.js';
import { ledgerPath, readState } from './saved-files.js';

const PARENT = process.env['COPY_TEST_DIR'] ?? '/var/tmp';
const SEEDS = process.env['STANDBY_SEEDS']?.split(',').map(Number) ?? [1];
const HOUR_MS = 3_600_000;
const NAMES = ['a', 'b', 'c', 'd', 'd/a', 'd/b', 'd/d', 'd/d/a'];

const loaded = SystemCalls.load();
const system = (loaded && Object.assign(loaded, { flushFileSystem: () => undefined })) as SystemCalls;

class Crash extends Error {}

/** Two volumes and their standbys. The copy processes are made anew for each step, as on real nodes. */
class Unit {
  readonly sources: readonly RoundPlace[];
  readonly standbys: readonly RoundPlace[];
  /** The files of both volumes, by the id of the round that has read them. */
  readonly instants = new Map<string, readonly string[]>();
  /** Runs between the live pass and the pause, and between the pause and the look after it. */
  meanwhile: { beforePause?: () => void; afterPause?: () => void } = {};
  /** How old the files seem to the sender. */
  ageMs = 0;
  sentBytes = 0;
  pauses = 0;

  constructor() {
    const root = fs.mkdtempSync(`${PARENT}/rounds-`);
    const placeAt = (name: string): RoundPlace => {
      fs.mkdirSync(`${root}/${name}/_data`, { recursive: true });
      return { root: `${root}/${name}/_data`, beside: `${root}/${name}` };
    };
    this.sources = ['pg', 'uploads'].map(placeAt);
    this.standbys = ['pg-standby', 'uploads-standby'].map(placeAt);
    onTestFinished(() => void execFileSync('rm', ['-rf', root]));
  }

  path(name: string, volume = 0): string {
    return `${this.sources[volume]?.root}/${name}`;
  }

  get rounds(): readonly string[] {
    return this.standbys.map(({ beside }) => readState(beside).round?.id ?? '');
  }

  /** Returns the receiver's part of a new round, which gets only a share of the stream. */
  send(): (deps?: Partial<RoundReceiverDeps>, share?: number) => void {
    const id = `r${this.instants.size}`;
    const bases = this.rounds;
    const chunks: Uint8Array[] = [];
    const deps = { system, nowMs: () => Date.now() + this.ageMs, usedMs: () => 0, write: chunks.push.bind(chunks) };
    const volumes = this.sources.map((place, at) => ({ ...place, base: bases[at] ?? '' }));
    for (const [at, { beside, base }] of volumes.entries()) {
      if (base !== '' && fs.existsSync(ledgerPath(beside, base))) continue;
      fs.writeFileSync(ledgerPath(beside, base), describeFiles(this.standbys[at]?.root ?? '', deps));
    }
    using sender = new RoundSender(volumes, deps);
    const pausesMax = this.pauses + 4;
    sender.livePass();
    this.meanwhile.beforePause?.();
    this.instants.set(id, this.sources.map(list));
    for (let isInstant = sender.isInstant(); !isInstant; isInstant = sender.afterPause()) {
      expect(++this.pauses).toBeLessThan(pausesMax);
      this.instants.set(id, this.sources.map(list));
      sender.pausedPass({ sinceMs: deps.nowMs() + 1, untilMs: Infinity });
      this.meanwhile.afterPause?.();
      this.meanwhile = {};
    }
    sender.end(id);
    const stream = Buffer.concat(chunks);
    this.sentBytes = stream.length;
    return (own = {}, share = 1) => {
      let rest = stream.subarray(0, Math.floor(share * stream.length));
      const round = { id, atMs: 0, copyId: '', serverImage: '' };
      const incoming = this.standbys.map((place, at) => ({ ...place, base: bases[at] ?? '', round }));
      receiverWith(own).receive(incoming, (buffer) => {
        const isFilled = rest.copy(buffer) === buffer.length;
        rest = rest.subarray(buffer.length);
        return isFilled;
      });
    };
  }

  settle(deps: Partial<RoundReceiverDeps> = {}): void {
    for (const place of this.standbys) receiverWith(deps).settle(place, true);
  }

  expectOneInstant(): void {
    const [id = '', other] = this.rounds;
    expect(other).toBe(id);
    expect(this.standbys.map(list)).toEqual(this.instants.get(id));
  }
}

function receiverWith(deps: Partial<RoundReceiverDeps>): RoundReceiver {
  return new RoundReceiver({ system, freeShare: () => 1, onStep: () => undefined, ...deps });
}

/** Returns whether the work has reached that step, and crashed there. */
function crashesAt(step: number, work: (deps: Partial<RoundReceiverDeps>) => void): boolean {
  let steps = 0;
  try {
    work({
      onStep: () => {
        if (steps++ === step) throw new Crash();
      },
    });
    return false;
  } catch (error) {
    if (error instanceof Crash) return true;
    throw error;
  }
}

function list({ root }: RoundPlace): string {
  const inodes = new Map<bigint, string>();
  const lines = (path: string): readonly string[] => {
    const stats = fs.lstatSync(root + path, { bigint: true });
    const line = `${path} ${stats.mode} ${stats.mtimeNs}`;
    if (stats.isDirectory())
      return [
        line,
        ...fs
          .readdirSync(root + path)
          .sort()
          .flatMap((name) => lines(`${path}/${name}`)),
      ];
    if (!inodes.has(stats.ino)) inodes.set(stats.ino, path);
    const content = stats.isFile() ? fs.readFileSync(root + path, 'base64') : fs.readlinkSync(root + path);
    return [`${line} ${inodes.get(stats.ino)} ${content}`];
  };
  return lines('').join('\n');
}

/** Few names, so that paths change their types, and files their paths. */
function changeFiles(unit: Unit, random: SeededRandom, count: number): void {
  for (let done = 0; done < count; ) {
    const volume = randomInt(random, 2);
    const [path = '', other = ''] = [0, 1].map(() => unit.path(NAMES[randomInt(random, NAMES.length)] ?? '', volume));
    const content = `${randomInt(random, 1e9)}`.repeat(1 + randomInt(random, 3));
    const changes = [
      () => fs.writeFileSync(path, content),
      () => fs.appendFileSync(path, content),
      () => fs.truncateSync(path, randomInt(random, 20)),
      () => fs.mkdirSync(path),
      () => fs.renameSync(other, path),
      () => fs.linkSync(other, path),
      () => fs.symlinkSync('missing/file', path),
      () => fs.chmodSync(path, 0o700 + randomInt(random, 64)),
      () => fs.rmSync(path, { recursive: true }),
    ];
    try {
      changes[randomInt(random, changes.length)]?.();
      done++;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code === undefined) throw error;
    }
  }
}

/** After a first round of random files. */
function filledUnit(random = new SeededRandom(1)): Unit {
  const unit = new Unit();
  changeFiles(unit, random, 25);
  unit.send()();
  unit.expectOneInstant();
  return unit;
}

describe('a standby copy', needs('Koffi', loaded !== undefined), () => {
  it.each(SEEDS)(
    'is one past instant wherever its node crashes, also twice (seed %i)',
    { timeout: 120_000 },
    (seed) => {
      const seen = new Set<string>();
      for (let step = 0, hasCrashed = true; hasCrashed; step++) {
        const random = new SeededRandom(seed);
        const unit = filledUnit(random);
        changeFiles(unit, random, 10);
        unit.meanwhile.beforePause = () => changeFiles(unit, random, 10);
        hasCrashed = crashesAt(step, unit.send());
        crashesAt(step % 7, (deps) => unit.settle(deps));
        unit.settle();
        unit.expectOneInstant();
        seen.add(unit.rounds.join());
        changeFiles(unit, random, 5);
        unit.send()();
        expect(unit.rounds).toEqual(['r2', 'r2']);
        unit.expectOneInstant();
      }
      expect([...seen]).toEqual(['r0,r0', 'r1,r1']);
    },
  );

  it.each(SEEDS)('stays one instant through rounds that break off anywhere (seed %i)', { timeout: 120_000 }, (seed) => {
    const random = new SeededRandom(seed);
    const unit = filledUnit(random);
    for (let round = 0; round < 60; round++) {
      changeFiles(unit, random, 6);
      unit.meanwhile.beforePause = () => changeFiles(unit, random, 3);
      // A source that has lost its ledgers, as after a move, asks the standby for one.
      if (round % 5 === 0)
        for (const { beside } of unit.sources) execFileSync('sh', ['-c', 'rm swarmkit-*'], { cwd: beside });
      const receive = unit.send();
      if (round % 3 === 0) expect(() => receive({}, randomInt(random, 100) / 100)).toThrow('ended the round early');
      else crashesAt(randomInt(random, 80), receive);
      unit.settle();
      unit.expectOneInstant();
    }
  });

  it('counts as none until the first copy is whole, which continues where it has stopped', () => {
    const unit = new Unit();
    for (const name of ['a', 'b', 'c', 'd']) fs.writeFileSync(unit.path(name), randomBytes(2 ** 20));
    expect(() => unit.send()({}, 0.8)).toThrow('early');
    unit.settle();
    expect(unit.rounds).toEqual(['', '']);
    unit.send()();
    unit.expectOneInstant();
    expect(unit.sentBytes).toBeLessThan(2 * 2 ** 20);
  });

  it('gets only the blocks that differ, also from a source that has never sent to it', () => {
    const unit = new Unit();
    fs.writeFileSync(unit.path('table'), randomBytes(4 * 2 ** 20));
    unit.send()();
    fs.copyFileSync(unit.path('table'), unit.path('moved'));
    fs.renameSync(unit.path('moved'), unit.path('table'));
    fs.appendFileSync(unit.path('table'), 'row');
    fs.rmSync(ledgerPath(unit.sources[0]?.beside ?? '', 'r0'));
    unit.send()();
    unit.expectOneInstant();
    expect(unit.sentBytes).toBeLessThan(2_000);
  });

  it('needs no pause for files at rest', () => {
    const unit = filledUnit();
    Object.assign(unit, { ageMs: 10_000, pauses: 0 });
    unit.send()();
    unit.expectOneInstant();
    expect(unit.pauses).toBe(0);
  });

  it.each(['beforePause', 'afterPause'] as const)(
    'pauses again if a file that it has skipped changes %s',
    { timeout: 60_000 },
    (when) => {
      const unit = new Unit();
      for (let count = 0; count <= 5_000; count++) fs.writeFileSync(unit.path(`${count}`), '');
      unit.ageMs = 2 * HOUR_MS;
      const changeOld = () => fs.writeFileSync(unit.path('7'), 'changed');
      unit.meanwhile = { beforePause: () => fs.writeFileSync(unit.path('new', 1), ''), [when]: changeOld };
      unit.send()();
      unit.expectOneInstant();
      expect(unit.pauses).toBe(2);
    },
  );

  it('keeps its round if the next would fill the disk', () => {
    const unit = filledUnit();
    fs.writeFileSync(unit.path('large'), Buffer.alloc(2 ** 20, 1));
    expect(() => unit.send()({ freeShare: (_, bytes) => 0.2 - bytes / 10e6 })).toThrow('less than 15 %');
    unit.settle();
    expect(unit.rounds).toEqual(['r0', 'r0']);
    unit.expectOneInstant();
  });

  it('is repaired after another program has changed it', () => {
    const unit = filledUnit();
    fs.writeFileSync(`${unit.standbys[1]?.root}/stray`, '');
    expect(unit.send()).toThrow('the standby copy has changed');
    expect(unit.rounds).toEqual(['r0', '']);
    unit.send()();
    unit.expectOneInstant();
  });

  it.each([
    ['has a further file', (root: string) => fs.writeFileSync(`${root}/more`, '')],
    ['lacks a file', (root: string) => fs.rmSync(`${root}/a`)],
    ['has a longer file', (root: string) => fs.appendFileSync(`${root}/a`, 'more')],
  ])('counts as none if it %s at the end of its first copy', (_, change) => {
    const unit = new Unit();
    fs.writeFileSync(unit.path('a'), 'row');
    const root = unit.standbys[0]?.root ?? '';
    let isChanged = false;
    const onStep = (): void => {
      if (isChanged || readState(unit.standbys[0]?.beside ?? '').pending === undefined) return;
      change(root);
      isChanged = true;
    };
    expect(() => unit.send()({ onStep })).toThrow('the copy differs from its source');
    expect(unit.rounds[0]).toBe('');
  });

  it('gives up a pause at its limit, and one in which something has written', () => {
    const unit = filledUnit();
    const volumes = unit.sources.map((place) => ({ ...place, base: 'r0' }));
    const deps = { system, nowMs: Date.now, usedMs: () => 0, write: () => undefined };
    fs.writeFileSync(unit.path('new'), '');
    using late = new RoundSender(volumes, deps);
    expect(() => late.pausedPass({ sinceMs: Date.now() + 1, untilMs: 0 })).toThrow('has reached its limit');
    using disturbed = new RoundSender(volumes, deps);
    expect(() => disturbed.pausedPass({ sinceMs: Date.now() - 1_000, untilMs: Infinity })).toThrow('were paused');
  });
});
