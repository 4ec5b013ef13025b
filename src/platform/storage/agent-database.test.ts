import { mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { DatabaseSync } from 'node:sqlite';

import { create } from '@bufbuild/protobuf';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { MemoryAgentDatabase, type AgentDatabase } from '../../agent/index.js';
import { TaskSchema, TaskState, TaskStatusSchema } from '../../api/index.js';
import { Code } from '../../base/index.js';
import { SqliteAgentDatabase } from './agent-database.js';
import { openError, SqliteTaskFile, type RowWrite } from './task-file.js';

let directory: string;
let path: string;

beforeEach(() => {
  directory = mkdtempSync(`${tmpdir()}/agent-database-`);
  path = `${directory}/tasks.db`;
});

afterEach(() => rmSync(directory, { recursive: true, force: true }));

const task = create(TaskSchema, {
  id: 'b',
  serviceId: 's',
  spec: { runtime: { case: 'container', value: { image: 'i', env: ['A=b'] } } },
  desiredState: TaskState.RUNNING,
  status: { state: TaskState.ASSIGNED },
  meta: { version: { index: 5n }, createdAt: { seconds: 7n } },
});
const running = create(TaskStatusSchema, { state: TaskState.RUNNING, message: 'started' });

describe.each<readonly [string, () => AgentDatabase]>([
  ['in memory', () => new MemoryAgentDatabase()],
  ['in SQLite', () => new SqliteAgentDatabase(path)],
])('an agent database %s', (_name, open) => {
  it('returns tasks sorted by id, and their statuses separately', async () => {
    const database = open();
    await database.commit([
      { kind: 'task', task },
      { kind: 'task', task: { ...task, id: 'a' } },
      { kind: 'status', taskId: 'b', status: running },
    ]);
    const stored = await database.load();
    expect(stored.map(({ task: t, assigned }) => [t.id, assigned])).toEqual([
      ['a', true],
      ['b', true],
    ]);
    expect(stored[0]?.status).toBeUndefined();
    expect(stored[1]?.status).toEqual(running);
    expect(stored[1]?.task).toMatchObject({ serviceId: 's', desiredState: TaskState.RUNNING, spec: task.spec });
    expect(stored[1]?.task.status).toBeUndefined();
    expect(stored[1]?.task.meta?.version).toBeUndefined();
    expect(stored[1]?.task.meta?.createdAt?.seconds).toBe(7n);
    await database.close();
  });

  it('keeps the status of a task that is assigned again, and forgets it when the task is deleted', async () => {
    const database = open();
    await database.commit([
      { kind: 'task', task },
      { kind: 'status', taskId: 'b', status: running },
      { kind: 'unassign', taskId: 'b' },
    ]);
    expect((await database.load())[0]?.assigned).toBe(false);
    await database.commit([{ kind: 'task', task: { ...task, slot: 7n } }]);
    expect((await database.load())[0]).toMatchObject({
      assigned: true,
      status: { state: TaskState.RUNNING },
      task: { slot: 7n },
    });
    await database.commit([
      { kind: 'delete', taskId: 'b' },
      { kind: 'status', taskId: 'b', status: running },
      { kind: 'unassign', taskId: 'b' },
    ]);
    expect(await database.load()).toEqual([]);
    await database.close();
  });
});

describe('the SQLite agent database', () => {
  it('returns everything committed, even if it was not closed', async () => {
    const first = new SqliteAgentDatabase(path);
    await first.commit([
      { kind: 'task', task },
      { kind: 'status', taskId: 'b', status: running },
    ]);
    const second = new SqliteAgentDatabase(path);
    expect(await second.load()).toHaveLength(1);
    await first.close();
    await second.close();
  });

  it('writes a transaction whole or not at all', async () => {
    const file = new SqliteTaskFile(path);
    const write: RowWrite = { kind: 'task', id: 'a', data: Uint8Array.of(1) };
    await expect(file.write([write, { ...write, data: null as never }])).rejects.toMatchObject({ code: Code.INTERNAL });
    expect(await file.rows()).toEqual([]);
    await file.write([write]);
    expect(await file.rows()).toHaveLength(1);
    await file.close();
  });

  it('can be read by its owner only', async () => {
    const database = new SqliteAgentDatabase(path);
    await database.commit([{ kind: 'task', task }]);
    for (const file of [path, `${path}-wal`]) expect(statSync(file).mode & 0o777).toBe(0o600);
    await database.close();
    await database.close();
  });

  it('refuses a newer format, saying what to do', async () => {
    const newer = new DatabaseSync(path);
    newer.exec('PRAGMA user_version = 2');
    newer.close();
    await expect(new SqliteAgentDatabase(path).open()).rejects.toThrow(
      expect.objectContaining({
        code: Code.FAILED_PRECONDITION,
        message: expect.stringContaining('has format 2') as string,
      }),
    );
  });

  it('refuses a damaged file, saying what to do', async () => {
    writeFileSync(path, 'this is no database, and long enough to be sure of it '.repeat(100));
    await expect(new SqliteAgentDatabase(path).open()).rejects.toThrow(
      expect.objectContaining({ code: Code.DATA_LOSS, message: expect.stringContaining('move it away') as string }),
    );
    rmSync(path);
    const database = new SqliteAgentDatabase(path);
    await database.commit([{ kind: 'task', task }]);
    await database.close();
    const raw = new DatabaseSync(path);
    raw.exec("UPDATE tasks SET data = x'ffff'");
    raw.close();
    const damaged = new SqliteAgentDatabase(path);
    await expect(damaged.load()).rejects.toMatchObject({ code: Code.DATA_LOSS });
    await damaged.close();
  });

  it('says when it cannot be opened', async () => {
    await expect(new SqliteAgentDatabase(`${directory}/missing/tasks.db`).open()).rejects.toThrow(
      'cannot open the task database',
    );
  });

  it.each([13, 4874])('does not call a file damaged because the disk is full (SQLite error %i)', (errcode) => {
    const error = openError(path, Object.assign(new Error('database or disk is full'), { errcode }));
    expect(error).toMatchObject({
      code: Code.RESOURCE_EXHAUSTED,
      message: expect.stringContaining('free some space') as string,
    });
  });

  it('holds ten thousand tasks', async () => {
    const database = new SqliteAgentDatabase(path);
    for (let at = 0; at < 10_000; at += 250) {
      await database.commit(
        Array.from({ length: 250 }, (_, i) => ({ kind: 'task', task: { ...task, id: `t${at + i}` } })),
      );
    }
    expect(await database.load()).toHaveLength(10_000);
    await database.close();
  });
});
