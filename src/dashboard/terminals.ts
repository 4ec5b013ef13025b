import {
  canceled,
  Code,
  NEVER,
  invalid,
  newId,
  SwarmError,
  refusal,
  within,
  type Clock,
  type Random,
} from '../base/index.js';
import type { HttpResponse } from '../engine-api/index.js';
import type { LoginSession } from './access.js';
import type { Feed } from './feed.js';
import { bodyOf, events } from './http.js';
import type { Manager } from './manager.js';
import type { TerminalSize } from './model/terminal.js';
import { taskLabel } from './model/verdict.js';
import { inTask, type RequestContext } from './permissions.js';
import { Shell } from './shell.js';

/** Browsers open six connections to a server. The live page and a log hold two, and the keys need one. */
const PER_SESSION_MAX = 3;
const TERMINALS_MAX = 64;

/** Of rows and of columns: the kernel keeps each in 16 bits. */
const CELLS_MAX = 65_535;

/** How long a dashboard that stops waits for its shells to end. */
const CLOSE_MS = 3_000;

type Body = Readonly<Record<string, unknown>>;

/** The open terminals. Each lives as long as the request that opened it, and takes keys only from the same session. */
export class Terminals {
  readonly #open = new Map<string, { readonly session: LoginSession; readonly shell?: Shell }>();
  readonly #serving = new Set<Promise<void>>();
  readonly #closed = new AbortController();

  constructor(private readonly deps: { readonly clock: Clock; readonly random: Random }) {}

  async open(asked: RequestContext & { readonly manager: () => Manager; readonly feed: Feed }): Promise<HttpResponse> {
    const { request, session, manager, feed } = asked;
    const body = (await bodyOf(request)) as Body;
    const taskId = textIn(body, 'task');
    const size = sizeIn(body);
    const id = this.#reserve(session);
    try {
      const deps = { tunnels: manager().tunnels, clock: this.deps.clock, signal: request.signal };
      const shell = await inTask(asked, taskId, () => Shell.open(taskId, size, deps));
      this.#open.set(id, { session, shell });
      const task = feed.swarm.tasks.get(taskId);
      const serving = this.#serve(id, shell, task === undefined ? taskId : taskLabel(feed.swarm, task));
      this.#serving.add(serving);
      void serving.then(() => this.#serving.delete(serving));
      return events(shell.events);
    } catch (error) {
      this.#open.delete(id);
      throw error;
    }
  }

  async type({ request, session }: RequestContext): Promise<HttpResponse> {
    const body = (await bodyOf(request)) as Body;
    const input = { id: textIn(body, 'id'), keys: textIn(body, 'keys'), seq: Number(body['seq']), ...sizeIn(body) };
    const terminal = this.#open.get(input.id);
    if (terminal?.session !== session || terminal.shell === undefined) {
      throw new SwarmError(Code.NOT_FOUND, 'this terminal has ended, or was opened with another link');
    }
    await terminal.shell.type(input);
    return { status: 204 };
  }

  async close(): Promise<void> {
    await within(this.deps.clock, CLOSE_MS, NEVER, () => Promise.all(this.#serving)).catch(() => undefined);
    this.#closed.abort(canceled('the dashboard'));
  }

  async #serve(id: string, shell: Shell, title: string): Promise<void> {
    await shell.run(id, title);
    this.#open.delete(id);
    await shell.hangUp(this.#closed.signal);
  }

  #reserve(session: LoginSession): string {
    const own = [...this.#open.values()].filter((terminal) => terminal.session === session);
    if (own.length >= PER_SESSION_MAX || this.#open.size >= TERMINALS_MAX) {
      const limits = `at most ${PER_SESSION_MAX} terminals of yours, and ${TERMINALS_MAX} in all, can be open`;
      throw refusal(`${limits}: close one, or use swarmctl task exec`);
    }
    const id = newId(this.deps.random);
    this.#open.set(id, { session });
    return id;
  }
}

function textIn(body: Body, field: string): string {
  const value = body[field];
  if (typeof value === 'string') return value;
  throw invalid(`${field}: must be a string`);
}

function sizeIn({ rows, columns }: Body): TerminalSize {
  if (isCount(rows) && isCount(columns)) return { rows, columns };
  throw invalid(`rows, columns: must be whole numbers from 1 to ${CELLS_MAX}`);
}

function isCount(value: unknown): value is number {
  return typeof value === 'number' && Number.isInteger(value) && value >= 1 && value <= CELLS_MAX;
}
