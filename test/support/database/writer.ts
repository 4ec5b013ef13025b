import { spawn, type ChildProcess } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';

import { DATA_PATH, PASSWORD } from '../../scenarios/careless/project.js';
import { runCommand } from '../engines/docker-cli.js';
import { waitFor } from '../lab/wait.js';

const ROW_PERIOD_MS = 100;
const RECONNECT_MS = 500;
/** A server that loses its power closes no connection. */
const ANSWER_MS = 10_000;

/** The name of the volume below the server, as its own kernel tells it. Empty if it has none. */
const VOLUME = `SELECT coalesce(substring(pg_read_file('/proc/self/mountinfo') from '/volumes/([^/ ]+)/_data ${DATA_PATH} '), '')`;

export interface Row {
  readonly number: number;
  readonly volume: string;
}

/** Writes numbered rows with psql all the time, and remembers those that the server has acknowledged. */
export class RowWriter implements AsyncDisposable {
  acknowledged: Row[] = [];
  /** The volumes that have taken rows, in order. */
  readonly volumes: string[] = [];
  /** Connections that have failed or ended. */
  failures = 0;
  #next = 1;
  #client: ChildProcess | undefined;
  #isOver = false;
  readonly #writing: Promise<void>;

  constructor(private readonly server: () => { readonly address: string; readonly port: number }) {
    this.#writing = this.#keepWriting();
  }

  /** Waits for a row that is sent from now on. */
  async writesAgain(): Promise<void> {
    const from = this.#next;
    await waitFor('the database to take a row', () => (this.acknowledged.at(-1)?.number ?? 0) >= from, {
      timeoutMs: 180_000,
    });
  }

  /** Those of the rows that the database lacks. */
  async missing(rows: readonly Row[]): Promise<readonly number[]> {
    const present = new Set((await this.#query('SELECT n FROM numbers')).split('\n').map(Number));
    return rows.map(({ number }) => number).filter((number) => !present.has(number));
  }

  #query(sql: string): Promise<string> {
    return waitFor(`an answer to ${sql}`, async () => {
      const { code, stdout, stderr } = await runCommand('psql', ['-XAtqc', sql], { env: this.#environment() });
      if (code !== 0) throw new Error(stderr);
      return stdout;
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isOver = true;
    this.#client?.kill('SIGKILL');
    await this.#writing;
  }

  async #keepWriting(): Promise<void> {
    while (!this.#isOver) {
      await this.#writeUntilError();
      this.failures++;
      await delay(RECONNECT_MS);
    }
  }

  async #writeUntilError(): Promise<void> {
    const env = { PATH: process.env['PATH'], ...this.#environment() };
    const client = spawn('psql', ['-XAtq', '--set=ON_ERROR_STOP=1'], { env, stdio: ['pipe', 'pipe', 'ignore'] });
    this.#client = client;
    const timeout = setTimeout(() => client.kill('SIGKILL'), ANSWER_MS);
    const insert = () => client.stdin.write(`INSERT INTO numbers VALUES (${this.#next++}) RETURNING n;\n`);
    const { port } = this.server();
    client.stdin
      .on('error', () => undefined)
      .write(`${VOLUME};\nCREATE TABLE IF NOT EXISTS numbers (n int PRIMARY KEY);\n`);
    let volume: string | undefined;
    insert();
    for await (const line of createInterface(client.stdout)) {
      if (volume === undefined) {
        volume = line;
        continue;
      }
      this.acknowledged.push({ number: Number(line), volume });
      if (this.volumes.at(-1) !== volume) this.volumes.push(volume);
      timeout.refresh();
      await delay(ROW_PERIOD_MS);
      // A renamed service has another port.
      if (this.server().port === port) insert();
      else client.stdin.end();
    }
    clearTimeout(timeout);
  }

  #environment(): Record<string, string> {
    const { address, port } = this.server();
    return { PGHOST: address, PGPORT: `${port}`, PGUSER: 'postgres', PGPASSWORD: PASSWORD, PGCONNECT_TIMEOUT: '5' };
  }
}
