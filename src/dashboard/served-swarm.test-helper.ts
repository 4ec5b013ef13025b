import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { canceled, SILENT_LOGGER } from '../base/index.js';
import { LONE_LEADER_STATUS } from '../consensus/group/index.js';
import type { HttpResponse } from '../engine-api/index.js';
import { HistoryKeeper } from '../features/history/manager/index.js';
import { SqliteHistoryFile } from '../platform/storage/history-file.js';
import { LocalChannel, type DialDeps } from '../rpc/index.js';
import { SeededRandom, SimClock } from '../sim/index.js';
import type { Store } from '../store/index.js';
import type { Grant } from './access.js';
import { Dashboard } from './dashboard.js';
import { managerAt, type Manager } from './manager.js';
import type { Role } from './model/rows.js';
import type { DashboardUsers } from './permissions.js';
import { StoredSwarm } from './world.test-helper.js';

export const SITE = { host: 'localhost:9325', 'sec-fetch-site': 'same-origin' };

export interface Call {
  readonly cookie?: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: object;
  readonly signal?: AbortSignal;
}

/** What a browser has received so far. */
export interface Received {
  readonly status: number;
  text: string;
  hasEnded: boolean;
}

export async function callDashboard(
  { dashboard, clock }: { readonly dashboard: Dashboard; readonly clock: SimClock },
  target: string,
  { cookie = '', headers = SITE, body = {}, signal }: Call & { readonly signal: AbortSignal },
): Promise<HttpResponse> {
  const [method = '', address = ''] = target.split(' ');
  const [path = '', query = ''] = address.split('?');
  const bytes = new TextEncoder().encode(JSON.stringify(body));
  const answer = dashboard.handle({
    method,
    path,
    query: new URLSearchParams(query),
    headers: new Map(Object.entries({ ...headers, cookie })),
    body: async () => bytes,
    chunks: () => (async function* () {})(),
    signal,
  });
  // Compression takes real time.
  if (path === '/picture' || path === '/usage') return answer;
  let isDone = false;
  void answer.finally(() => (isDone = true));
  await clock.runUntil(() => isDone, 60_000);
  return answer;
}

/** A running dashboard in front of a {@link StoredSwarm}, in virtual time. */
export class ServedSwarm implements AsyncDisposable {
  readonly swarm: StoredSwarm;
  readonly dashboard: Dashboard;
  manager: Manager;
  readonly users: DashboardUsers | undefined;
  readonly #stop = new AbortController();
  readonly #running: Promise<unknown>[];

  constructor(readonly clock = new SimClock()) {
    const deps = { clock: this.clock, random: new SeededRandom(1), log: SILENT_LOGGER };
    this.swarm = new StoredSwarm(deps);
    this.manager = this.swarm.manager;
    this.dashboard = new Dashboard(
      { hosts: [], origins: [], version: '1', linkHint: 'run it again' },
      { ...deps, pageFile: async () => new Uint8Array(), manager: () => this.manager, users: () => this.users },
    );
    const { signal } = this.#stop;
    this.#running = [this.dashboard.run(signal), this.swarm.run(signal).catch(() => undefined)];
  }

  /** Without this, the manager stands for one that keeps no history. */
  keepHistory(store: Store = this.swarm.store): void {
    const [clock, stateDir] = [this.clock, mkdtempSync(`${tmpdir()}/history-`)];
    const keeper = new HistoryKeeper({
      ...({} as DialDeps),
      store,
      clock,
      log: SILENT_LOGGER,
      stateDir,
      nodeId: 'node1',
      bootId: '',
      openFile: (path) => new SqliteHistoryFile(path, clock),
      group: { status: () => LONE_LEADER_STATUS, isLeading: true },
      usage: {
        lastMinute: () => [{ id: 'node1', cpus: 2, memoryBytes: 9, tasks: 1 }],
        disks: () => new Map(),
        takeBoots: () => new Map(),
      },
      requests: () => [],
      latestFindings: () => undefined,
      alert: () => undefined,
    });
    const { history } = managerAt(new LocalChannel([keeper.service()], () => undefined));
    this.manager = { ...this.manager, history };
    this.#running.push(keeper.run(this.#stop.signal).finally(() => rmSync(stateDir, { recursive: true })));
  }

  /** Returns the cookie of a new session. */
  enter(role: Role, forMs = 3_600_000): Promise<string> {
    return this.enterWith({ name: 'ann', role, forMs });
  }

  async enterWith(grant: Grant): Promise<string> {
    const code = this.dashboard.newLink(grant).replace('/#code=', '');
    const { headers } = await callDashboard(this, 'POST /login', { body: { code }, signal: this.#stop.signal });
    return headers?.['Set-Cookie']?.split(';')[0] ?? '';
  }

  /** The text of a stream keeps growing. */
  async visit(target: string, cookie: string, sent: object = {}): Promise<Received> {
    const { status, body = '' } = await callDashboard(this, target, { cookie, body: sent, signal: this.#stop.signal });
    if (typeof body === 'string' || body instanceof Uint8Array) return { status, text: String(body), hasEnded: true };
    const received = { status, text: '', hasEnded: false };
    const read = async (): Promise<void> => {
      for await (const chunk of body) received.text += String(chunk);
      received.hasEnded = true;
    };
    this.#running.push(read());
    await this.clock.settle();
    return received;
  }

  async read<T>(target: string, cookie: string, sent?: object): Promise<T> {
    return JSON.parse((await this.visit(target, cookie, sent)).text) as T;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#stop.abort(canceled('the test'));
    await this.clock.settle();
    await Promise.all(this.#running);
  }
}
