import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { fileURLToPath } from 'node:url';

import { describe, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';

const DIST = fileURLToPath(new URL('../../../dist/', import.meta.url));

/** Assigns tasks, changes their states, and removes every third one. Prints each committed step before the next one. */
const WRITER = `
const { writeSync } = await import('node:fs');
const { SqliteAgentDatabase } = await import('${DIST}platform/storage/agent-database.js');
const { TaskSchema, TaskStatusSchema } = await import('${DIST}api/index.js');
const { create } = await import('@bufbuild/protobuf');
const database = new SqliteAgentDatabase(process.argv[1]);
const stored = await database.load();
const next = stored.reduce((max, { task }) => Math.max(max, Number(task.id.slice(1)) + 1), 0);
for (let at = next; ; at++) {
  const taskId = 't' + at;
  await database.commit([
    { kind: 'task', task: create(TaskSchema, { id: taskId, nodeId: 'n', slot: BigInt(at + 1) }) },
    { kind: 'status', taskId, status: create(TaskStatusSchema, { state: 512, message: taskId }) },
    ...(at % 3 === 2 ? [{ kind: 'delete', taskId: 't' + (at - 1) }] : []),
  ]);
  writeSync(1, at + '\\n');
}
`;

describe("the agent's database", () => {
  const lab = useLab();

  it('keeps each committed transaction completely, whenever its process is killed', async () => {
    const { SqliteAgentDatabase } = (await import(`${DIST}platform/storage/agent-database.js`)) as {
      SqliteAgentDatabase: new (
        path: string,
      ) => {
        load(): Promise<readonly { task: { id: string; slot: bigint }; status?: { message: string } }[]>;
        close(): Promise<void>;
      };
    };
    const path = `${lab.makeDirectory()}/tasks.db`;
    let committed = -1;
    for (const lines of [1, 7, 40, 3, 150]) {
      const child = spawn(process.execPath, ['--input-type=module', '-e', WRITER, path], {
        cwd: DIST,
        stdio: ['ignore', 'pipe', 'inherit'],
      });
      let seen = 0;
      const gone = once(child, 'exit');
      for await (const line of createInterface({ input: child.stdout })) {
        committed = Number(line);
        if (++seen === lines) child.kill('SIGKILL');
      }
      await gone;
      const database = new SqliteAgentDatabase(path);
      const stored = new Map((await database.load()).map((entry) => [entry.task.id, entry]));
      await database.close();
      // One more task may have been committed before the program could print it.
      if (stored.has(`t${committed + 1}`)) committed++;
      for (let at = 0; at <= committed; at++) {
        const removed = at % 3 === 1 && at < committed;
        expect([at, stored.has(`t${at}`)]).toEqual([at, !removed]);
      }
      expect(stored.has(`t${committed + 1}`)).toBe(false);
      for (const [id, { task, status }] of stored) {
        expect([task.slot, status?.message]).toEqual([BigInt(id.slice(1)) + 1n, id]);
      }
    }
  });
});
