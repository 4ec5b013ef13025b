import { create, toBinary } from '@bufbuild/protobuf';
import fc from 'fast-check';
import { beforeEach, describe, expect, it } from 'vitest';

import {
  BackupBasis,
  BackupHeaderSchema,
  Operator,
  StoreSnapshotSchema,
  type BackupPiece,
} from '../../../api/index.js';
import { Code, makeDurableDirectory, SwarmError } from '../../../base/index.js';
import { bindService } from '../../../rpc/index.js';
import { SIM_BACKUP_CRYPTO } from '../../../sim/backup-crypto.js';
import { sampleObject } from '../../../store/objects.test-helper.js';
import { encodeFileHeader, parseFileHeader, PIECE_FRAME_BYTES } from './backup-format.js';
import { backupSecret, generateBackupKey, openingSecrets } from './backup-key.js';
import { readBackup } from './backup-reader.js';
import { backupPieces } from './backup-source.js';
import { writeBackup } from './backup-writer.js';
import { CHEAP, CLUSTER_ID, collect, member, NEVER, operatorWorld, replay, SECRET } from './world.test-helper.js';

const FILE = '/backups/today';
const OPTIONS = { secret: SECRET, cost: CHEAP };

type World = Awaited<ReturnType<typeof operatorWorld>>;
let world: World;
beforeEach(async () => {
  world = await operatorWorld(400);
  await makeDurableDirectory(world.disk, '/backups', 0o700);
});

const pieces = (): Promise<BackupPiece[]> => world.wait(collect(backupPieces(world.deps, NEVER)));
const write = (from: AsyncIterable<BackupPiece> = backupPieces(world.deps, NEVER)) =>
  world.wait(writeBackup(FILE, from, OPTIONS, world.files, NEVER));
const read = (secret: Uint8Array | readonly Uint8Array[] = SECRET) => readBackup(FILE, secret, world.files, NEVER);
const filesThere = async (): Promise<string[]> => (await world.disk.list('/backups')).map(({ name }) => name);

describe('a backup', () => {
  it('is the state at one index although writes continue meanwhile', async () => {
    const before = world.store.save();
    const { version } = world.store;
    let writes = 0;
    async function* slowly(): AsyncGenerator<BackupPiece, void, undefined> {
      for await (const piece of backupPieces(world.deps, NEVER)) {
        await world.store.update((tx) => {
          tx.create('service', sampleObject.service(`late-${++writes}`, `late-${writes}`));
          tx.remove('task', `task-x${writes}`);
        });
        yield piece;
      }
    }
    const written = await write(slowly());
    expect(writes).toBeGreaterThan(2);
    expect(world.store.version).toBeGreaterThan(version);
    expect(written.header).toMatchObject({ index: version, term: 3n, clusterId: CLUSTER_ID, version: '1.2.3' });
    expect(written.header).toMatchObject({ rootCaDigest: 'sha256:01', basis: BackupBasis.LEADER, nodeId: 'node-1' });
    expect(toBinary(StoreSnapshotSchema, (await read()).store)).toEqual(toBinary(StoreSnapshotSchema, before));
  });

  it('leaves the event loop free between its pieces', async () => {
    let rested = 0;
    const { clock } = world;
    const counting = {
      nowMs: () => clock.nowMs(),
      monotonicMs: () => clock.monotonicMs(),
      setTimer: (delayMs: number, callback: () => void) => {
        rested++;
        return clock.setTimer(delayMs, callback);
      },
    };
    const pieces = await world.wait(collect(backupPieces({ ...world.deps, clock: counting }, NEVER)));
    const parts = pieces.filter(({ piece }) => piece.case === 'state').length - 1;
    expect(parts).toBeGreaterThan(0);
    expect(rested).toBeGreaterThanOrEqual(parts);
  });

  it('contains the members and the ids of removed members', async () => {
    world.group.set({ members: [member(1n), member(4n)], removed: [2n, 3n] });
    await write();
    const { membership } = await read();
    expect(membership.members.map(({ raftId, nodeId }) => [raftId, nodeId])).toEqual([
      [1n, 'node-1'],
      [4n, 'node-4'],
    ]);
    expect(membership.removed).toEqual([2n, 3n]);
  });

  it('is encrypted on the disk', async () => {
    const name = 'name-that-is-looked-for';
    await world.store.update((tx) => tx.create('service', sampleObject.service('looked-for', name)));
    let seen = 0;
    world.disk.intercept = ({ kind }) => {
      if (kind === 'write') seen++;
    };
    await write();
    expect(seen).toBeGreaterThan(2);
    const bytes = Buffer.from(await world.disk.readFile(FILE));
    expect(bytes.includes(name)).toBe(false);
    expect(bytes.includes(CLUSTER_ID)).toBe(true);
  });

  it('ends when its reader is gone', async () => {
    const stop = new AbortController();
    const running = collect(backupPieces(world.deps, stop.signal));
    stop.abort(new SwarmError(Code.CANCELED, 'gone'));
    await expect(world.wait(running)).rejects.toMatchObject({ code: Code.CANCELED });
  });

  it('is refused by a manager that has no state yet', async () => {
    await world.store.update((tx) => tx.remove('cluster', CLUSTER_ID));
    await expect(pieces()).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: 'this manager has not received the state of the cluster yet: ask another one',
    });
  });
});

describe('the basis of a backup', () => {
  const basis = async (): Promise<BackupBasis | undefined> => {
    const [first] = await pieces();
    return first?.piece.case === 'header' ? first.piece.value.basis : undefined;
  };
  const follow = (changes: Parameters<World['group']['set']>[0] = {}): void =>
    world.group.set({
      memberId: 2n,
      role: 'follower',
      isLeading: false,
      members: [member(1n), member(2n)],
      appliedIndex: 5n,
      committedIndex: 5n,
      ...changes,
    });
  const leaderSays = (self: object): void => {
    const service = bindService(Operator, { examine: async () => ({ self }) });
    world.network.servers.set('10.0.0.1:2377', [service]);
  };

  it('is LEADER when the quorum confirms the leader, and NO_LEADER otherwise', async () => {
    expect(await basis()).toBe(BackupBasis.LEADER);
    world.group.barrier = () => Promise.reject(new SwarmError(Code.UNAVAILABLE, 'no quorum'));
    expect(await basis()).toBe(BackupBasis.NO_LEADER);
    world.group.barrier = (signal) =>
      new Promise((_resolve, reject) => signal.addEventListener('abort', () => reject(signal.reason as Error)));
    expect(await basis()).toBe(BackupBasis.NO_LEADER);
  });

  it('is CAUGHT_UP on a follower once it has applied what the leader committed', async () => {
    follow();
    leaderSays({ role: 'leader', committedIndex: 9n });
    const running = basis();
    world.clock.setTimer(700, () => world.group.set({ appliedIndex: 9n }));
    expect(await running).toBe(BackupBasis.CAUGHT_UP);
    expect(world.group.listenerCount).toBe(0);
    expect(world.network.open).toBe(0);
  });

  it('is UNCONFIRMED when a follower does not catch up in time', async () => {
    follow();
    leaderSays({ role: 'leader', committedIndex: 9n });
    const startMs = world.clock.nowMs();
    expect(await basis()).toBe(BackupBasis.UNCONFIRMED);
    expect(world.clock.nowMs() - startMs).toBeLessThanOrEqual(10_100);
  });

  it('is UNCONFIRMED when the leader is stock, unreachable or no longer leads', async () => {
    follow({ members: [member(1n, { program: 'stock' }), member(2n)] });
    expect(await basis()).toBe(BackupBasis.UNCONFIRMED);
    follow();
    expect(await basis()).toBe(BackupBasis.UNCONFIRMED);
    leaderSays({ role: 'follower', committedIndex: 5n });
    expect(await basis()).toBe(BackupBasis.UNCONFIRMED);
  });

  it('is NO_LEADER on a follower without a leader or quorum', async () => {
    follow({ leaderId: 0n });
    expect(await basis()).toBe(BackupBasis.NO_LEADER);
    follow({ leaderId: 1n, hasLostQuorum: true });
    expect(await basis()).toBe(BackupBasis.NO_LEADER);
  });
});

describe('a backup file', () => {
  /** Offsets of all pieces, and of the end. */
  async function boundaries(): Promise<number[]> {
    const bytes = await world.disk.readFile(FILE);
    const offsets = [parseFileHeader(bytes, FILE, SIM_BACKUP_CRYPTO).end];
    for (let at = offsets[0] ?? 0; at < bytes.length; ) {
      at += PIECE_FRAME_BYTES + new DataView(bytes.buffer, bytes.byteOffset).getUint32(at, true);
      offsets.push(at);
    }
    return offsets;
  }

  async function replace(bytes: Uint8Array): Promise<void> {
    await world.disk.writeFileAtomic(FILE, bytes, 0o600);
  }

  it('is not opened with another key', async () => {
    await write();
    await expect(read(new TextEncoder().encode('wrong horse battery'))).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: expect.stringContaining('the key or passphrase is not the one that it was made with'),
    });
  });

  it('is refused with a flipped bit anywhere', async () => {
    world = await operatorWorld();
    await world.disk.makeDirectory('/backups', 0o700);
    await write();
    const good = await world.disk.readFile(FILE);
    for (let at = 0; at < good.length; at++) {
      const bytes = Uint8Array.from(good);
      bytes[at] = (bytes[at] ?? 0) ^ (1 << (at % 8));
      await replace(bytes);
      await expect(read(), `byte ${at}`).rejects.toBeInstanceOf(SwarmError);
    }
    await replace(good);
    await read();
  });

  it('is refused when cut off at or around the end of any piece', async () => {
    await write();
    const good = await world.disk.readFile(FILE);
    const ends = await boundaries();
    expect(ends.length).toBeGreaterThan(4);
    for (const end of ends.slice(0, -1)) {
      for (const length of [end - 1, end, end + 1, end + PIECE_FRAME_BYTES + 20]) {
        await replace(good.subarray(0, length));
        await expect(read(), `${length} bytes`).rejects.toMatchObject({ code: Code.DATA_LOSS });
      }
    }
    await replace(new Uint8Array(0));
    await expect(read()).rejects.toMatchObject({ message: `${FILE} is not a backup of a swarm` });
  });

  it('says that it is cut off rather than blame the key', async () => {
    await write();
    const good = await world.disk.readFile(FILE);
    for (const end of (await boundaries()).slice(1, -1)) {
      await replace(good.subarray(0, end));
      await expect(read()).rejects.toMatchObject({ message: expect.stringContaining('truncated after this piece') });
    }
  });

  it('is refused when something follows, or pieces are swapped, doubled or left out', async () => {
    await write();
    const good = Buffer.from(await world.disk.readFile(FILE));
    const ends = await boundaries();
    const [a = 0, b = 0, c = 0, d = 0] = ends.slice(1);
    const head = good.subarray(0, a);
    const tail = good.subarray(d);
    const [one, two, three] = [good.subarray(a, b), good.subarray(b, c), good.subarray(c, d)];
    const last = good.subarray(ends.at(-2));
    for (const parts of [
      [good, one],
      [good, new Uint8Array(1)],
      [head, two, one, three, tail],
      [head, one, one, two, three, tail],
      [head, one, three, tail],
      [head, last],
    ]) {
      await replace(Buffer.concat(parts));
      await expect(read()).rejects.toMatchObject({ code: Code.DATA_LOSS });
    }
  });

  it('is refused when put together from two backups with one key', async () => {
    await write();
    const first = Buffer.from(await world.disk.readFile(FILE));
    const firstEnds = await boundaries();
    await world.disk.remove(FILE);
    await write();
    const second = Buffer.from(await world.disk.readFile(FILE));
    expect(second.equals(first)).toBe(false);
    const at = firstEnds[2] ?? 0;
    await replace(Buffer.concat([first.subarray(0, at), second.subarray((await boundaries())[2])]));
    await expect(read()).rejects.toMatchObject({ code: Code.DATA_LOSS });
  });

  it('of a newer format is refused as such', async () => {
    await write();
    const bytes = Buffer.from(await world.disk.readFile(FILE));
    bytes.writeUInt32LE(2, 8);
    const end = 16 + bytes.readUInt32LE(12);
    bytes.set(SIM_BACKUP_CRYPTO.sha256(bytes.subarray(0, end)), end);
    await replace(bytes);
    await expect(read()).rejects.toMatchObject({
      code: Code.FAILED_PRECONDITION,
      message: `${FILE} has format 2; this program reads up to 1: use the newer program that wrote it`,
    });
  });

  it('of any other bytes is refused, with a reason', async () => {
    const magic = new TextEncoder().encode('SWARMBKP');
    await fc.assert(
      fc.asyncProperty(fc.uint8Array({ maxLength: 300 }), fc.integer({ min: 0, max: 16 }), async (bytes, kept) => {
        const start = Buffer.concat([magic, Buffer.from([1, 0, 0, 0, 4, 0, 0, 0])]).subarray(0, kept);
        await replace(Buffer.concat([start, bytes]));
        await expect(read()).rejects.toBeInstanceOf(SwarmError);
      }),
      { numRuns: 300 },
    );
  });

  it('that asks for an absurd key derivation is refused before it is begun', async () => {
    for (const cost of [
      { log2N: 40, r: 8, p: 1 },
      { log2N: 1, r: 1_000, p: 1 },
      { log2N: 1, r: 1, p: 0 },
    ]) {
      const header = create(BackupHeaderSchema, { clusterId: CLUSTER_ID });
      await replace(encodeFileHeader(header, cost, world.files).bytes);
      await expect(read()).rejects.toMatchObject({
        code: Code.DATA_LOSS,
        message: expect.stringContaining('asks for'),
      });
    }
  });

  it('whose header was rewritten does not open', async () => {
    await write();
    const bytes = Buffer.from(await world.disk.readFile(FILE));
    const at = bytes.indexOf(CLUSTER_ID);
    bytes.write('cluster-2', at);
    const end = 16 + bytes.readUInt32LE(12);
    bytes.set(SIM_BACKUP_CRYPTO.sha256(bytes.subarray(0, end)), end);
    await replace(bytes);
    await expect(read()).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
  });

  it('does not overwrite another file, and is removed after a failure', async () => {
    await world.disk.writeFileAtomic(FILE, new Uint8Array([1]), 0o600);
    await expect(write()).rejects.toMatchObject({ code: Code.ALREADY_EXISTS });
    expect(await world.disk.readFile(FILE)).toEqual(new Uint8Array([1]));
    await world.disk.remove(FILE);
    for (const kind of ['write', 'sync', 'rename'] as const) {
      world.disk.failNext(kind, 'ENOSPC');
      await expect(write()).rejects.toMatchObject({ code: Code.RESOURCE_EXHAUSTED });
      expect(await filesThere()).toEqual([]);
    }
    await write();
    expect(await filesThere()).toEqual(['today']);
  });

  it('survives a crash right after it was made', async () => {
    await write();
    const disk = world.disk.crash({ kind: 'lost' });
    const again = await readBackup(FILE, SECRET, { disk, crypto: SIM_BACKUP_CRYPTO }, NEVER);
    expect(again.store.tasks).toHaveLength(401);
  });

  it.each<[string, (all: BackupPiece[]) => BackupPiece[]]>([
    ['its beginning', (all) => all.slice(1)],
    ['its end', (all) => all.slice(0, -1)],
    ['a part', (all) => all.filter((_, at) => at !== 2)],
    ['everything', () => []],
  ])('is not made when the manager leaves out %s', async (_what, change) => {
    await expect(write(replay(change(await pieces())))).rejects.toMatchObject({ code: Code.DATA_LOSS });
    expect(await filesThere()).toEqual([]);
  });

  it('is not made when something follows the end, or the stream breaks', async () => {
    const all = await pieces();
    await expect(write(replay([...all, ...all.slice(1)]))).rejects.toMatchObject({ code: Code.DATA_LOSS });
    async function* broken(): AsyncGenerator<BackupPiece, void, undefined> {
      yield* all.slice(0, 3);
      throw new SwarmError(Code.UNAVAILABLE, 'the manager is gone');
    }
    await expect(write(broken())).rejects.toMatchObject({ code: Code.UNAVAILABLE });
    expect(await filesThere()).toEqual([]);
  });
});

describe('a backup key', () => {
  it('is generated again each time, and read back whole', () => {
    const key = generateBackupKey(world.random);
    expect(key).toMatch(/^SWMBKP-1-[A-Za-z0-9+/]{43}$/);
    expect(generateBackupKey(world.random)).not.toBe(key);
    expect(backupSecret(`${key}\r\n`, 'the key')).toEqual(new TextEncoder().encode(key));
    expect(() => backupSecret(key.slice(0, -1), 'the key')).toThrow('the key: not a complete key');
  });

  it('is found in what people paste and save', () => {
    const key = generateBackupKey(world.random);
    const bytes = new TextEncoder().encode(key);
    const printed = `Keep this key separate from the file.\n\n    ${key}\n`;
    const saved = Buffer.from(`\uFEFF${key}\r\n`, 'utf16le');
    for (const given of [printed, `"${key}" `, `\uFEFF${key}`, saved]) {
      expect(backupSecret(new Uint8Array(Buffer.from(given)), 'the key')).toEqual(bytes);
    }
    const both = `${key} ${generateBackupKey(world.random)}`;
    expect(() => backupSecret(both, 'the key')).toThrow('the key: not a complete key, or several');
  });

  it('or a passphrase is the same whether it is typed or saved in a text file', () => {
    const typed = backupSecret(' correct horse é ', 'passphrase');
    expect(typed).toEqual(new TextEncoder().encode('correct horse é'));
    for (const saved of [
      Buffer.from('\uFEFF correct horse é \r\n'),
      Buffer.from('\ncorrect horse é\t\n  \n'),
      Buffer.from('\uFEFF correct horse é \n', 'utf16le'),
    ]) {
      expect(backupSecret(new Uint8Array(saved), '--key-file')).toEqual(typed);
    }
    const bytes = Uint8Array.of(0xff, 0x80, 0, 1, 2, 3, 4, 5, 6);
    expect(openingSecrets(bytes, '--key-file')).toEqual([bytes]);
  });

  it('opens also what was made with the exact bytes of a file', async () => {
    const file = new TextEncoder().encode('\uFEFFa passphrase of Notepad');
    await world.wait(writeBackup(FILE, replay(await pieces()), { ...OPTIONS, secret: file }, world.files, NEVER));
    await expect(read(backupSecret(file, 'key'))).rejects.toMatchObject({ code: Code.FAILED_PRECONDITION });
    expect(await read(openingSecrets(file, 'key'))).toMatchObject({ fileBytes: expect.any(Number) });
    await expect(read([SECRET, backupSecret(file, 'key')])).rejects.toThrow('the key or passphrase is not the one');
  });

  it.each(['a passphrase \n  ', 'short   '])('opens what an earlier release made with the blanks of %j', (text) => {
    const saved = new Uint8Array(Buffer.from(`\uFEFF${text}\r\n`, 'utf16le'));
    expect(openingSecrets(saved, 'key')).toContainEqual(new TextEncoder().encode(text));
  });

  it('opens what was made with a key file in UTF-16 without a mark', () => {
    const key = generateBackupKey(world.random);
    for (const [text, secret] of [
      [`Keep it: ${key}\n`, key],
      [' correct horse é\r\n', 'correct horse é'],
    ] as const) {
      for (const saved of [Buffer.from(text, 'utf16le'), Buffer.from(text, 'utf16le').swap16()]) {
        expect(openingSecrets(saved, 'key')).toContainEqual(new TextEncoder().encode(secret));
      }
    }
  });

  it('is refused for a new backup in UTF-16 without a mark, because the typed key would not open that', () => {
    const saved = Buffer.from(generateBackupKey(world.random), 'utf16le');
    expect(() => backupSecret(saved, '--key-file')).toThrow('--key-file: is not UTF-8 text');
  });

  it('is refused when it is too short or too long', () => {
    expect(() => backupSecret('short\n', '--key-file')).toThrow('--key-file: must have at least 8 characters');
    expect(() => backupSecret(new Uint8Array(70_000), '--key-file')).toThrow('must be at most 65536 bytes');
  });
});
