import { storedForm, type AgentDatabase, type DatabaseWrite, type StoredTask } from '../../agent/index.js';
import { fromBinary, toBinary, TaskSchema, TaskStatusSchema } from '../../api/index.js';
import { errorText, NEVER, Pace, type Clock } from '../../base/index.js';
import { SystemClock } from '../clock.js';
import { FileThread } from './file-thread.js';
import { damaged, type RowWrite, type TaskFile, type TaskRow } from './task-file.js';

/** The agent's database in one SQLite file. This thread encodes and decodes the tasks, and another one has the file. */
export class SqliteAgentDatabase implements AgentDatabase {
  constructor(
    private readonly path: string,
    private readonly clock: Clock = new SystemClock(),
    private readonly file: TaskFile = taskFileInThread(path, clock),
  ) {}

  /** Opens or creates the file. Throws FailedPrecondition for a newer format, DataLoss for a damaged file. */
  async open(): Promise<this> {
    try {
      await this.file.check();
      return this;
    } catch (error) {
      await this.close();
      throw error;
    }
  }

  async load(): Promise<readonly StoredTask[]> {
    const rows = await this.file.rows();
    const tasks: StoredTask[] = [];
    const pace = new Pace(this.clock, NEVER);
    for (const row of rows) {
      if (pace.isDue()) await pace.rest();
      tasks.push(this.#decode(row));
    }
    return tasks;
  }

  async commit(writes: readonly DatabaseWrite[]): Promise<void> {
    await this.file.write(writes.map(encode));
  }

  close(): Promise<void> {
    return this.file.close();
  }

  #decode({ id, data, status, assigned }: TaskRow): StoredTask {
    try {
      return {
        task: fromBinary(TaskSchema, data),
        status: status === null ? undefined : fromBinary(TaskStatusSchema, status),
        assigned: assigned !== 0,
      };
    } catch (error) {
      throw damaged(this.path, `task ${id}: ${errorText(error)}`, error);
    }
  }
}

function taskFileInThread(path: string, clock: Clock): TaskFile {
  const thread = new FileThread<TaskFile>({ kind: 'tasks', path }, clock);
  return {
    check: thread.method('check'),
    rows: thread.method('rows'),
    write: thread.method('write'),
    close: () => thread.close(),
  };
}

function encode(write: DatabaseWrite): RowWrite {
  switch (write.kind) {
    case 'task':
      return { kind: 'task', id: write.task.id, data: toBinary(TaskSchema, storedForm(write.task)) };
    case 'status':
      return { kind: 'status', id: write.taskId, data: toBinary(TaskStatusSchema, write.status) };
    case 'unassign':
    case 'delete':
      return { kind: write.kind, id: write.taskId };
  }
}
