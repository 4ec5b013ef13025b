import { create } from '@bufbuild/protobuf';
import { beforeEach, describe, expect, it } from 'vitest';

import { RaftMemberSchema } from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import type { Entry } from '../../raft/index.js';
import { SimDisk } from '../../sim/index.js';
import { DockerLogFile } from './docker-files.test-helper.js';
import { readLogFiles, type DockerLog } from './log-files.js';

const DIRECTORY = '/wal';
const MEMBER = create(RaftMemberSchema, { raftId: 5n, nodeId: 'n', addr: 'a:2377' });

let disk: SimDisk;
beforeEach(async () => {
  disk = new SimDisk();
  await disk.makeDirectory(DIRECTORY, 0o700);
});

function entry(Index: bigint, Term = 1n, bytes = 20): Entry {
  return { Type: 0, Term, Index, Data: new Uint8Array(bytes).fill(Number(Index)) };
}

const hex = (value: number): string => value.toString(16).padStart(16, '0');

async function write(sequence: number, firstIndex: number, bytes: Uint8Array): Promise<void> {
  await disk.writeFileAtomic(`${DIRECTORY}/${hex(sequence)}-${hex(firstIndex)}.wal`, bytes, 0o600);
}

const read = (after = 0n): Promise<DockerLog | undefined> => readLogFiles(disk, DIRECTORY, after);
const indexes = (log: DockerLog | undefined): readonly string[] | undefined =>
  log?.entries.map(({ Index, Term }) => `${Index}/${Term}`);

describe('the log of a stock manager', () => {
  it('is not there in an empty directory, nor in one with other files', async () => {
    expect(await read()).toBeUndefined();
    await disk.writeFileAtomic(`${DIRECTORY}/0.tmp`, new Uint8Array(9), 0o600);
    expect(await read()).toBeUndefined();
  });

  it('gives the member, the newest hard state and the entries after the snapshot', async () => {
    const file = new DockerLogFile().metadata(MEMBER).snapshot(0n, 0n).hardState({ term: 1n, vote: 5n, commit: 1n });
    for (let index = 1n; index <= 6n; index++) file.entry(entry(index));
    file.snapshot(4n, 1n).hardState({ term: 1n, vote: 5n, commit: 5n });
    await write(0, 0, file.bytes(1_000));
    const log = await read(4n);
    expect(log).toMatchObject({ member: MEMBER, hardState: { term: 1n, vote: 5n, commit: 5n } });
    expect(log?.entries).toEqual([entry(5n), entry(6n)]);
    expect(indexes(await read())).toHaveLength(6);
  });

  it('replaces old entries with those of a new leader', async () => {
    const file = new DockerLogFile().metadata(MEMBER).entry(entry(1n)).entry(entry(2n)).entry(entry(3n));
    await write(0, 0, file.entry(entry(2n, 2n)).bytes());
    expect(indexes(await read())).toEqual(['1/1', '2/2']);
  });

  it('is read across several files, starting with the one that holds the snapshot index', async () => {
    const first = new DockerLogFile().metadata(MEMBER).entry(entry(1n)).entry(entry(2n));
    const second = new DockerLogFile(first.checksum).metadata(MEMBER).entry(entry(3n)).entry(entry(4n));
    const third = new DockerLogFile(second.checksum).metadata(MEMBER).entry(entry(5n));
    await write(0, 0, first.bytes(100));
    await write(1, 3, second.bytes(100));
    await write(2, 5, third.bytes(100));
    expect(indexes(await read())).toEqual(['1/1', '2/1', '3/1', '4/1', '5/1']);
    await disk.remove(`${DIRECTORY}/${hex(0)}-${hex(0)}.wal`);
    expect(indexes(await read(3n))).toEqual(['4/1', '5/1']);
    await expect(read(2n)).rejects.toMatchObject({
      code: Code.DATA_LOSS,
      message: expect.stringContaining('entries are missing between'),
    });
    await write(0, 0, first.bytes(100));
    await disk.remove(`${DIRECTORY}/${hex(1)}-${hex(3)}.wal`);
    await expect(read()).rejects.toThrow('the file before it is missing');
    // A rewritten file does not continue the checksum of the previous one.
    await write(1, 3, new DockerLogFile(1).metadata(MEMBER).entry(entry(3n)).bytes());
    await expect(read()).rejects.toThrow('the checksum of a record does not match');
  });

  it('loses no more than the last record when the file ends within it', async () => {
    const whole = new DockerLogFile().metadata(MEMBER).entry(entry(1n));
    const end = whole.bytes().length;
    const bytes = whole.entry(entry(2n)).bytes();
    for (let length = end; length < bytes.length; length++) {
      await write(0, 0, bytes.subarray(0, length));
      expect(indexes(await read()), `${length} bytes`).toEqual(['1/1']);
    }
    await write(1, 3, new DockerLogFile(whole.checksum).metadata(MEMBER).bytes());
    await expect(read()).rejects.toThrow('it ends within a record, and later files follow');
  });

  it('loses no more than the last record when a sector of it was not written', async () => {
    const file = new DockerLogFile()
      .metadata(MEMBER)
      .entry(entry(1n))
      .entry(entry(2n, 1n, 2_000));
    const bytes = file.bytes(512);
    bytes.fill(0, 1_024, 1_536);
    await write(0, 0, bytes);
    expect(indexes(await read())).toEqual(['1/1']);
  });

  it('is refused where committed entries are missing', async () => {
    const file = new DockerLogFile().metadata(MEMBER).entry(entry(1n)).hardState({ term: 1n, vote: 5n, commit: 3n });
    await write(0, 0, file.bytes());
    await expect(read()).rejects.toThrow('entries 2 to 3 were committed and are missing');
    await write(0, 0, new DockerLogFile().metadata(MEMBER).entry(entry(1n)).entry(entry(3n)).bytes());
    await expect(read()).rejects.toThrow('entry 2 is missing before 3');
  });

  it('never yields other entries than were written when a bit is flipped', async () => {
    const file = new DockerLogFile().metadata(MEMBER);
    for (let index = 1n; index <= 4n; index++) file.entry(entry(index));
    const good = file.hardState({ term: 1n, vote: 5n, commit: 4n }).entry(entry(5n)).bytes(64);
    const expected = [1n, 2n, 3n, 4n, 5n].map((index) => entry(index));
    let refused = 0;
    for (let bit = 0; bit < good.length * 8; bit++) {
      const bytes = good.slice();
      bytes[bit >> 3] = (bytes[bit >> 3] ?? 0) ^ (1 << (bit & 7));
      await write(0, 0, bytes);
      try {
        const log = await read();
        expect(expected.slice(0, log?.entries.length), `bit ${bit}`).toEqual(log?.entries);
      } catch (error) {
        if (!isSwarmError(error, Code.DATA_LOSS)) throw error;
        refused++;
      }
    }
    expect(refused).toBeGreaterThan(good.length * 4);
  });
});
