import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { DatabaseSync } from 'node:sqlite';

import { create, toBinary } from '@bufbuild/protobuf';
import * as fc from 'fast-check';
import { afterAll, beforeAll, describe, expect, it } from 'vitest';

import { TaskSchema, TaskState } from '../../api/index.js';
import { Code, isSwarmError } from '../../base/index.js';
import { StateFile } from '../../engine-api/cluster/state-file.js';
import { RemotesFile } from '../../node/remotes-file.js';
import { SimDisk } from '../../sim/index.js';
import { SqliteAgentDatabase } from './agent-database.js';
import { SqliteTaskFile } from './task-file.js';

const RUNS = 400;
const REFUSALS: readonly Code[] = [Code.DATA_LOSS, Code.FAILED_PRECONDITION];

function expectRefusal(error: unknown): void {
  expect(isSwarmError(error) && REFUSALS.includes(error.code) && error.message !== '', String(error)).toBe(true);
}

/** Random bytes, random JSON, or the given file with some bytes overwritten. */
const fileOf = (right: string): fc.Arbitrary<Uint8Array> =>
  fc.oneof(
    fc.uint8Array({ maxLength: 200 }),
    fc.json().map((text) => Buffer.from(text)),
    fc.tuple(fc.nat(), fc.uint8Array({ minLength: 1, maxLength: 6 })).map(([at, bytes]) => {
      const file = Buffer.from(right);
      Buffer.from(bytes).copy(file, at % file.length);
      return file;
    }),
    fc.nat().map((at) => Buffer.from(right).subarray(0, at % right.length)),
  );

describe('a state.json with arbitrary content', () => {
  it('yields peers with an address, or is refused and left unchanged', async () => {
    await fc.assert(
      fc.asyncProperty(
        fileOf('[{"node_id":"n1","addr":"10.0.0.1:2377"},{"node_id":"n2","addr":"a:1"}]'),
        async (bytes) => {
          const disk = new SimDisk();
          await disk.makeDirectory('/state', 0o700);
          await disk.writeFileAtomic('/state/state.json', bytes, 0o600);
          try {
            for (const { addr } of await new RemotesFile('/state', { disk }).load()) expect(addr).not.toBe('');
          } catch (error) {
            expectRefusal(error);
          }
          expect(await disk.readFile('/state/state.json')).toEqual(Uint8Array.from(bytes));
        },
      ),
      { numRuns: RUNS },
    );
  });
});

describe('a docker-state.json with arbitrary content', () => {
  it('yields valid start options, or is refused and left unchanged', async () => {
    const right =
      '{"LocalAddr":"10.0.0.1","ListenAddr":"0.0.0.0:2377","DefaultAddressPool":["10.0.0.0/8"],"SubnetSize":24}';
    await fc.assert(
      fc.asyncProperty(fileOf(right), async (bytes) => {
        const disk = new SimDisk();
        await disk.makeDirectory('/swarm', 0o700);
        await disk.makeDirectory('/swarm/certificates', 0o700);
        await disk.writeFileAtomic('/swarm/certificates/swarm-node.crt', new Uint8Array(1), 0o600);
        await disk.writeFileAtomic('/swarm/docker-state.json', bytes, 0o600);
        try {
          const start = await new StateFile('/swarm', { disk }).load();
          expect(typeof start?.listenAddr).toBe('string');
          expect(Array.isArray(start?.defaultAddressPool)).toBe(true);
        } catch (error) {
          expectRefusal(error);
        }
        expect(await disk.readFile('/swarm/docker-state.json')).toEqual(Uint8Array.from(bytes));
      }),
      { numRuns: RUNS },
    );
  });
});

describe('a task database with arbitrary content', () => {
  let directory: string;
  let right: Buffer;
  const path = (): string => `${directory}/tasks.db`;
  /** Without a thread, whose start would take most of the time. */
  const databaseOf = () => new SqliteAgentDatabase(path(), undefined, new SqliteTaskFile(path()));
  const task = create(TaskSchema, {
    id: 't1',
    serviceId: 's',
    spec: { runtime: { case: 'container', value: { image: 'busybox', env: ['A=b'] } } },
    desiredState: TaskState.RUNNING,
  });

  beforeAll(async () => {
    directory = mkdtempSync(`${tmpdir()}/files-fuzz-`);
    const database = databaseOf();
    await database.commit([{ kind: 'task', task }]);
    await database.close();
    right = readFileSync(path());
  });
  afterAll(() => rmSync(directory, { recursive: true, force: true }));

  async function load(bytes: Uint8Array): Promise<void> {
    for (const suffix of ['', '-wal', '-shm']) rmSync(`${path()}${suffix}`, { force: true });
    writeFileSync(path(), bytes);
    let database: SqliteAgentDatabase | undefined;
    try {
      database = await databaseOf().open();
      for (const row of await database.load()) expect(row.task.id).toBeTypeOf('string');
    } catch (error) {
      expectRefusal(error);
    } finally {
      await database?.close();
    }
  }

  it('yields tasks or is refused', async () => {
    const damagedOf = fc.tuple(fc.nat(), fc.uint8Array({ minLength: 1, maxLength: 16 })).map(([at, bytes]) => {
      const file = Buffer.from(right);
      Buffer.from(bytes).copy(file, at % file.length);
      return file;
    });
    const anyOf = fc.oneof(
      fc.uint8Array({ maxLength: 300 }),
      damagedOf,
      fc.nat().map((at) => right.subarray(0, at % right.length)),
    );
    await fc.assert(fc.asyncProperty(anyOf, load), { numRuns: 150 });
  });

  it('with arbitrary rows yields tasks, or is refused with the name of the task', async () => {
    const encoded = toBinary(TaskSchema, task);
    const blobOf = fc.oneof(
      fc.uint8Array({ maxLength: 60 }),
      fc.nat().map((at) => encoded.slice(0, at % encoded.length)),
      fc.constant(encoded),
    );
    await fc.assert(
      fc.asyncProperty(blobOf, fc.option(blobOf), fc.integer({ min: -1, max: 2 }), async (data, status, assigned) => {
        for (const suffix of ['-wal', '-shm']) rmSync(`${path()}${suffix}`, { force: true });
        writeFileSync(path(), right);
        const raw = new DatabaseSync(path());
        raw
          .prepare('INSERT INTO tasks (id, data, status, assigned) VALUES (?, ?, ?, ?)')
          .run('t2', data, status, assigned);
        raw.close();
        const database = databaseOf();
        try {
          expect(await database.load()).toHaveLength(2);
        } catch (error) {
          expectRefusal(error);
          expect(String(error)).toContain('task t2');
        } finally {
          await database.close();
        }
      }),
      { numRuns: 100 },
    );
  });
});
