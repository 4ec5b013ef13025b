import type { HttpResponse, IncomingRequest } from '../../engine-api/index.js';

/** Maximum duration of a profile in seconds. Profiling slows down the process. */
const PROFILE_SECONDS_MAX = 60;

/** Data for the debug pages. */
export interface DebugSources {
  /** The command line, without secrets. */
  readonly commandLine: () => readonly string[];
  /** Memory, processor time and uptime. */
  readonly process: () => Readonly<Record<string, unknown>>;
  /** State of the node and its manager. */
  readonly state: () => Readonly<Record<string, unknown>>;
  /** Records a CPU profile for this many milliseconds. */
  readonly profile: (durationMs: number, signal: AbortSignal) => Promise<string>;
}

const INDEX = `debug pages of swarmd
/debug/vars                       command line, memory, processor, uptime
/debug/state                      node, raft group, counters, queues
/debug/pprof/profile?seconds=10   CPU profile, as a .cpuprofile
`;

/** Serves debugging data about the process. It does not authenticate clients. */
export class DebugPages {
  readonly #sources: DebugSources;
  #isProfiling = false;

  constructor(sources: DebugSources) {
    this.#sources = sources;
  }

  /** Answers a request. Unknown pages get 404. */
  async handle({ method, path, query, signal }: IncomingRequest): Promise<HttpResponse> {
    if (method !== 'GET' && method !== 'HEAD') return text(405, 'only GET is allowed\n');
    const { commandLine, process, state } = this.#sources;
    switch (path.replace(/\/$/, '')) {
      case '/debug':
      case '/debug/pprof':
        return text(200, INDEX);
      case '/debug/vars':
        return json({ cmdline: commandLine(), ...process() });
      case '/debug/state':
        return json(state());
      case '/debug/pprof/profile':
        return this.#profile(query.get('seconds') ?? '30', signal);
      default:
        return text(404, `there is no page ${path}\n${INDEX}`);
    }
  }

  async #profile(seconds: string, signal: AbortSignal): Promise<HttpResponse> {
    if (!/^[1-9]\d?$/.test(seconds) || Number(seconds) > PROFILE_SECONDS_MAX) {
      return text(400, `seconds: must be a whole number from 1 to ${PROFILE_SECONDS_MAX}\n`);
    }
    if (this.#isProfiling) return text(409, 'another profile is being recorded\n');
    this.#isProfiling = true;
    try {
      const body = await this.#sources.profile(Number(seconds) * 1_000, signal);
      const disposition = 'attachment; filename="swarmd.cpuprofile"';
      return { status: 200, headers: { 'Content-Type': 'application/json', 'Content-Disposition': disposition }, body };
    } finally {
      this.#isProfiling = false;
    }
  }
}

function json(value: Readonly<Record<string, unknown>>): HttpResponse {
  const body = JSON.stringify(value, (_key, item: unknown) => (typeof item === 'bigint' ? item.toString() : item), 2);
  return { status: 200, headers: { 'Content-Type': 'application/json' }, body: `${body}\n` };
}

function text(status: number, body: string): HttpResponse {
  return { status, headers: { 'Content-Type': 'text/plain; charset=utf-8' }, body };
}
