import { describe, expect, it } from 'vitest';
import { ConfigSchema, create } from '../../api/index.js';
import { Code, SILENT_LOGGER } from '../../base/index.js';
import { SeededRandom, SimClock, SimDisk } from '../../sim/index.js';
import { by, MemoryStore } from '../../store/index.js';
import { PlainCipher } from '../log/cipher.js';
import { proposeCreation } from './fakes.test-helper.js';
import { makeRoomForStart } from './make-room.js';
import { NEVER, OPTIONS, runMember } from './member.test-helper.js';
import type { RaftNodeOptions } from './options.js';
import { TestGroup } from './raft-group.test-helper.js';
import { RaftNode } from './raft-node.js';
import { readMemberState } from './read-state.js';
import { SingleMemberTransport } from './single-member-transport.test-helper.js';

const KB = 1_000;
const MB = 1_000 * KB;

/** A log that no size limits. */
const UNLIMITED = { snapshotIntervalBytes: 1_000 * MB };

const clock = new SimClock();
const cipher = new PlainCipher();
const world = (disk: SimDisk) => ({ disk, clock, cipher, random: new SeededRandom(1), log: SILENT_LOGGER });
const makeRoom = (disk: SimDisk) => makeRoomForStart('/state', { ...world(disk), openCipher: async () => cipher });

async function open(disk: SimDisk, options: Partial<RaftNodeOptions> = {}) {
  const store = new MemoryStore({}, { clock });
  const transport = new SingleMemberTransport();
  const node = new RaftNode({ ...OPTIONS, ...options }, { ...world(disk), store, transport });
  await node.open(NEVER);
  store.setProposer(node);
  return { store, node, configs: () => store.view((tx) => tx.find('config', by.all())), ...runMember(node) };
}

/** Starts as a node does. */
async function start(disk: SimDisk) {
  await makeRoom(disk);
  return open(disk);
}

function config(id: string, name: string, bytes: number) {
  return create(ConfigSchema, { id, spec: { annotations: { name }, data: new Uint8Array(bytes).fill(1) } });
}

/**
 * Writes until the log has filled the disk. Each round creates, changes and removes a large config, keeps a smaller
 * one, and passes a name on. Another program then takes what a restart has given back.
 */
async function filled(capacityBytes: number, options: Partial<RaftNodeOptions> = {}) {
  const first = new SimDisk();
  const { store, configs, stop } = await open(first, { ...UNLIMITED, ...options });
  const rename = (id: string, name: string, bytes: number) =>
    store.update((tx) => {
      const old = tx.get('config', id);
      if (old !== undefined) tx.update('config', { ...config(id, name, bytes), meta: old.meta });
    });
  for (let round = 1; first.usedBytes < capacityBytes; round++) {
    await store.update((tx) => tx.create('config', config(`gone${round}`, 'gone', 400 * KB)));
    await rename(`gone${round}`, 'renamed', 400 * KB);
    await rename(`kept${round - 1}`, `passed${round}`, 400 * KB);
    await store.update((tx) => tx.create('config', config(`kept${round}`, 'newest', 100)));
    await rename(`kept${round - 1}`, `older${round}`, 200 * KB);
    await store.update((tx) => tx.remove('config', `gone${round}`));
  }
  const expected = summaryOf(configs());
  await stop();
  const disk = first.copy();
  disk.isFull = true;
  await trimmed(disk);
  disk.isFull = false;
  disk.capacityBytes = disk.usedBytes;
  return { disk, expected };
}

/** Without the right to punch holes, only the zeros go. */
async function trimmed(disk: SimDisk): Promise<void> {
  disk.intercept = ({ kind }) => {
    if (kind === 'truncate' && truncations++ > 0) throw new Error('cannot punch a hole');
  };
  let truncations = 0;
  await makeRoom(disk);
  disk.intercept = undefined;
}

function summaryOf(configs: readonly ReturnType<typeof config>[]): readonly string[] {
  return configs.map(
    ({ id, meta, spec }) => `${id} ${spec?.annotations?.name} ${spec?.data.length} ${meta?.version?.index}`,
  );
}

describe('a member whose log has left no byte of the disk', () => {
  it.for([
    ['several segments', 40 * MB, {}],
    ['one segment', 12 * MB, {}],
    ['a snapshot and later entries', 40 * MB, { snapshotIntervalEntries: 70 }],
  ] as const)('starts with its whole state, and takes writes: %s', async ([, capacityBytes, options]) => {
    const { disk, expected } = await filled(capacityBytes, options);
    const running = await start(disk);
    expect(summaryOf(running.configs())).toEqual(expected);
    expect(running.node.changesSince(1n)).toBeUndefined();
    expect(disk.usedBytes).toBeLessThan(capacityBytes / 3);
    await running.store.update((tx) => tx.create('config', config('later', 'later', 400 * KB)));
    await running.stop();
    const again = await start(disk);
    expect(summaryOf(again.configs()).slice(0, -1)).toEqual(expected);
    await again.stop();
  });

  it('loses nothing if the power fails at any write of that start', async () => {
    const { disk: full, expected } = await filled(7 * MB);
    const random = new SeededRandom(2);
    let crashes = 0;
    for (let hasCrashed = true; hasCrashed; crashes++) {
      const disk = Object.assign(full.copy(), { capacityBytes: full.capacityBytes });
      let rebooted: SimDisk | undefined;
      let writes = 0;
      disk.intercept = ({ kind }) => {
        if (kind !== 'read' && kind !== 'open' && writes++ === crashes)
          rebooted = disk.crash({ kind: 'random', random });
      };
      const running = await start(disk).catch(() => undefined);
      hasCrashed = rebooted !== undefined;
      disk.intercept = undefined;
      await running?.stop();
      const again = await start(rebooted ?? disk);
      expect(summaryOf(again.configs()), `after write ${crashes}`).toEqual(expected);
      await again.stop();
    }
    expect(crashes).toBeGreaterThan(40);
  });

  it('serves no hollow entry while another program has taken the freed space', async () => {
    const { disk, expected } = await filled(12 * MB);
    await makeRoom(disk);
    disk.intercept = ({ path }) => void (disk.isFull = path.includes('/snap/'));
    await expect(open(disk)).rejects.toMatchObject({ code: Code.RESOURCE_EXHAUSTED });
    await expect(readMemberState('/state', world(disk), NEVER)).rejects.toThrow('start swarmd once');
    disk.intercept = undefined;
    disk.isFull = false;
    const running = await start(disk);
    expect(summaryOf(running.configs())).toEqual(expected);
    await running.stop();
  });

  it('keeps its log whole if too little of it is superseded, and gives back the zeros', async () => {
    const disk = new SimDisk();
    const { store, stop } = await open(disk);
    await store.update((tx) => tx.create('config', config('gone', 'gone', 100 * KB)));
    await store.update((tx) => tx.remove('config', 'gone'));
    await stop();
    await makeRoom(disk);
    expect(disk.usedBytes).toBeGreaterThan(MB);
    disk.capacityBytes = disk.usedBytes;
    await makeRoom(disk);
    expect(disk.usedBytes).toBeLessThan(210 * KB);
    const state = await readMemberState('/state', world(disk), NEVER);
    expect(state?.entries.filter(({ Data }) => Data.length > 100 * KB)).toHaveLength(2);
  });
});

it('lets three members whose logs have filled their disks agree again, although one has missed writes', async () => {
  const names = ['a', 'b', 'c'];
  const group = new TestGroup(1, UNLIMITED);
  await group.grow(names);
  const kept: string[] = [];
  for (let round = 1; round <= 30; round++) {
    if (round === 25) await group.until(group.stop('c'));
    const { node, store } = group.process('a');
    await group.until(proposeCreation(node, store, 'rewritten', 400 * KB));
    kept.push(`kept${round}`);
    await group.propose(`kept${round}`);
  }
  await group.stopAll();
  for (const name of names) {
    const { disk } = group.machine(name);
    disk.isFull = true;
    await trimmed(disk);
    Object.assign(disk, { isFull: false, capacityBytes: disk.usedBytes });
    await makeRoom(disk);
    await group.start(name);
  }
  await group.elected();
  await group.propose('later');
  await group.clock.runUntil(() => names.every((name) => group.isCaughtUp(name)), 60_000);
  for (const name of names) {
    expect(new Set(group.process(name).store.ids)).toEqual(new Set(['rewritten', ...kept, 'later']));
    expect(group.machine(name).disk.usedBytes).toBeLessThan(7 * MB);
  }
  await group.stopAll();
});
