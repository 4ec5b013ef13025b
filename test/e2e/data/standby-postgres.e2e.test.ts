import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';

import { describe, expect, it, onTestFinished } from 'vitest';

import type { RoundPlace } from '../../../src/platform/changed-files/rounds/protocol.js';
import { RoundReceiver } from '../../../src/platform/changed-files/rounds/round-receiver.js';
import { describeFiles, RoundSender } from '../../../src/platform/changed-files/rounds/round-sender.js';
import { ledgerPath, readState } from '../../../src/platform/changed-files/rounds/saved-files.js';
import { SystemCalls } from '../../../src/platform/changed-files/system-calls.js';
import { installedPostgres, LocalPostgres } from '../../support/database/local-postgres.js';
import { requires } from '../../support/runner/requirements.js';

/** The folders with the programs of each version to try, with commas between them. */
const VERSIONS = process.env['POSTGRES_PROGRAMS']?.split(',') ?? installedPostgres().slice(0, 1);

/** The files of tables change soon after their rows if few pages fit into memory. */
const FEW_BUFFERS = '-c shared_buffers=1MB';

/** What happens between the reading of the tables and the pause, beside the steady transfers of pgbench. */
const MEANWHILE = [
  [],
  ['checkpoint'],
  ['vacuum full pgbench_accounts'],
  ['create database other'],
  ['drop database other', 'reindex table pgbench_accounts'],
  ['delete from notes where id > 10', 'vacuum notes', 'insert into notes select generate_series(11, 20000)'],
  ['begin; truncate notes; insert into notes select generate_series(1, 20000); commit'],
];

const TOTALS = `select (select sum(abalance) from pgbench_accounts) - (select sum(delta) from pgbench_history),
  (select sum(bbalance) from pgbench_branches) - (select sum(delta) from pgbench_history),
  (select count(*) from pgbench_accounts), (select count(distinct id) from notes)`;

const CHECK_INDEXES = `select count(bt_index_parent_check(indexrelid, true)) from pg_index
  where indrelid in ('pgbench_accounts'::regclass, 'notes'::regclass, 'pg_class'::regclass)`;

/** A busy server, and the standby copy of its files. */
class Database {
  readonly server: LocalPostgres;
  readonly #root = mkdtempSync('/var/tmp/standby-');
  readonly #source = this.#place('source');
  readonly #standby = this.#place('standby');
  readonly #system = SystemCalls.load() as SystemCalls;
  #rounds = 0;

  constructor(
    private readonly programs: string,
    settings = '',
  ) {
    onTestFinished(() => rmSync(this.#root, { recursive: true }));
    chmodSync(this.#root, 0o755);
    this.server = new LocalPostgres(programs, this.#source.root, this.#source.beside);
    this.server.run('initdb', '--no-sync', '--username=postgres', '--data-checksums');
    this.server.start(`${FEW_BUFFERS} ${settings}`);
    onTestFinished(() => this.server[Symbol.dispose]());
    this.server.run('pgbench', '--initialize', '--quiet');
    this.server.sql('create extension amcheck; create table notes (id int primary key)');
    this.server.sql('insert into notes select generate_series(1, 20000)');
    this.server.sql('checkpoint');
    const load = this.server.runInBackground('pgbench', '--no-vacuum', '--client=2', '--rate=200', '--time=600');
    onTestFinished(() => load[Symbol.dispose]());
  }

  /** Makes a round, and returns whether the standby has an older file of the accounts than the server had in the pause. */
  round(meanwhile: readonly string[]): boolean {
    const base = readState(this.#standby.beside).round?.id ?? '';
    const round = { id: `r${this.#rounds++}`, atMs: 0, copyId: '', serverImage: '' };
    const chunks: Uint8Array[] = [];
    const deps = { system: this.#system, nowMs: Date.now, usedMs: () => 0, write: chunks.push.bind(chunks) };
    if (base === '') writeFileSync(ledgerPath(this.#source.beside, ''), describeFiles(this.#standby.root, deps));
    using sender = new RoundSender([{ ...this.#source, base }], deps);
    const queries = [...meanwhile];
    let accounts: { readonly path: string; readonly content: Buffer };
    do {
      sender.livePass();
      this.server.run('pgbench', '--no-vacuum', '--transactions=200');
      for (const query of queries.splice(0)) this.server.sql(query);
      const path = this.server.sql("select pg_relation_filepath('pgbench_accounts')");
      using _ = this.server.freeze();
      sender.pausedPass({ sinceMs: Date.now() + 1, untilMs: Infinity });
      accounts = { path, content: readFileSync(`${this.#source.root}/${path}`) };
    } while (!sender.afterPause());
    sender.end(round.id);
    let rest = Buffer.concat(chunks);
    const receiver = new RoundReceiver({ system: this.#system, freeShare: () => 1, onStep: () => undefined });
    receiver.receive([{ ...this.#standby, base, round }], (buffer) => {
      const isFilled = rest.copy(buffer) === buffer.length;
      rest = rest.subarray(buffer.length);
      return isFilled;
    });
    return !readFileSync(`${this.#standby.root}/${accounts.path}`).equals(accounts.content);
  }

  /** Starts a server on a copy of the standby's files. */
  failOver(): LocalPostgres {
    const { root, beside } = this.#place('failover');
    execFileSync('cp', ['--archive', `${this.#standby.root}/.`, root]);
    const server = new LocalPostgres(this.programs, root, beside);
    server.start();
    return server;
  }

  #place(name: string): RoundPlace {
    const beside = `${this.#root}/${name}`;
    rmSync(beside, { recursive: true, force: true });
    mkdirSync(`${beside}/_data`, { recursive: true });
    return { root: `${beside}/_data`, beside };
  }
}

requires({ root: true, postgres: true })('the standby copy of a busy PostgreSQL', () => {
  describe.each(VERSIONS)('in %s', (programs) => {
    it('is repaired by the log, although its tables were read before the pause', { timeout: 600_000 }, () => {
      const database = new Database(programs);
      database.round([]);
      const lags = MEANWHILE.map((queries) => {
        const transfers = Number(database.server.sql('select count(*) from pgbench_history'));
        const isOlder = database.round(queries);
        using copy = database.failOver();
        expect(copy.sql(TOTALS), queries.join()).toBe('0|0|100000|20000');
        expect(Number(copy.sql('select count(*) from pgbench_history'))).toBeGreaterThan(transfers);
        expect(Number(copy.sql(CHECK_INDEXES))).toBeGreaterThan(2);
        const names = 'select datname from pg_database where datallowconn order by 1';
        expect(copy.sql(names)).toBe(database.server.sql(names));
        for (const name of copy.sql(names).split('\n')) copy.run('pg_dump', '--file=/dev/null', name);
        return isOlder;
      });
      expect(lags[0]).toBe(true);
    });

    it.each(['-c full_page_writes=off', '-c wal_level=minimal -c max_wal_senders=0'])(
      'gets its tables during the pause with %s',
      (settings) => {
        const database = new Database(programs, settings);
        expect([database.round([]), database.round([])]).toEqual([false, false]);
      },
    );
  });
});
