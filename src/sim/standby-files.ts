import type {
  HeldRound,
  LocalVolumes,
  MoveRound,
  PassProgress,
  Round,
  RoundCosts,
  RoundVolume,
  StandbyFiles,
} from '../agent/exec/index.js';
import { Handoff, refusal, sleep, type Clock } from '../base/index.js';

/** The time of each step, and of each changed file. */
const STEP_MS = 100;

/** From this size on, tunnels hold data back until a message is full, as they do in any real move. */
const MOVE_BYTES_MIN = 64 * 1024;

interface Host extends Pick<LocalVolumes, 'measure'> {
  readonly volumes: ReadonlyMap<string, { readonly files: string[] }>;
  readonly capacityBytes: number;
  readonly disk: string;
  readFile(signal: AbortSignal): Promise<number>;
  afterWrite(signal: AbortSignal): Promise<void>;
}

/** The files of all volumes of a round, or the end of a pass or of the round. */
type Line = readonly (readonly string[])[] | 'flush' | 'commit';

/** What a node remembers beside a volume. */
interface Memory {
  /** Of a source: the files of the standby, by round. */
  ledgers: ReadonlyMap<string, string>;
  /** Of a standby: its round with the files of that, and a round that it has yet to apply. */
  held?: { readonly round: Round; readonly files: string } | undefined;
  pending?: { readonly round: Round; readonly files: readonly string[] } | undefined;
}

/** Standby copies of simulated volumes. A round carries the whole list of files, which a crash can leave half applied. */
export class SimStandbys implements StandbyFiles {
  /** How long a pause would take, by volume. */
  readonly pauseMs = new Map<string, number>();
  /** The rounds that this node has begun and sent, how often it had to learn what a standby has, and the files that its moves have sent. */
  readonly counts = { begun: 0, sent: 0, learned: 0, movedFiles: 0 };
  readonly #memories = new WeakMap<object, Memory>();

  constructor(
    private readonly host: Host,
    private readonly clock: Clock,
  ) {}

  async disk(signal: AbortSignal): ReturnType<StandbyFiles['disk']> {
    const { freeBytes = 0, canCopyLive, remapsUsers } = await this.host.measure('', signal);
    if (!canCopyLive || remapsUsers) throw refusal("swarmd has no direct access to its engine's files");
    return { freeBytes, totalBytes: this.host.capacityBytes };
  }

  async compare({ name, base }: RoundVolume): ReturnType<StandbyFiles['compare']> {
    const { files, memory } = this.#open(name);
    if (base === '' || !memory.ledgers.has(base)) return 'unknown';
    return memory.ledgers.get(base) === JSON.stringify(files) ? 'same' : 'changed';
  }

  async learn({ name, base }: RoundVolume, description: AsyncIterable<Uint8Array>): Promise<void> {
    this.counts.learned++;
    this.#open(name).memory.ledgers = new Map([[base, await textOf(description)]]);
  }

  async *send(
    volumes: readonly RoundVolume[],
    pauseMsMax: number,
    signal: AbortSignal,
  ): AsyncGenerator<Uint8Array, RoundCosts> {
    await this.disk(signal);
    const pauses = volumes.map(({ name }) => this.pauseMs.get(name) ?? 0);
    const pausedMs = Math.max(...pauses);
    const slowVolume = volumes[pauses.indexOf(pausedMs)]?.name ?? '';
    if (pausedMs > pauseMsMax) return { usedMs: 0, pausedMs: 0, failure: 'the pause would be too long', slowVolume };
    this.counts.begun++;
    const instant = volumes.map(({ name, base, next }) => {
      const { files, memory } = this.#open(name);
      const text = JSON.stringify(files);
      memory.ledgers = new Map([...memory.ledgers].filter(([id]) => id === base)).set(next.id, text);
      return [...files];
    });
    await sleep(this.clock, volumes.length * STEP_MS, signal);
    yield encode(instant);
    await sleep(this.clock, STEP_MS, signal);
    yield encode('commit');
    this.counts.sent++;
    return { usedMs: 0, pausedMs, failure: '', slowVolume: '' };
  }

  async beginMove(
    volumes: readonly RoundVolume[],
    onProgress: (progress: PassProgress) => void,
    signal: AbortSignal,
  ): Promise<MoveRound> {
    const changes = new Handoff<Uint8Array>();
    const sent = volumes.map(
      ({ name, base }) => JSON.parse(this.#open(name).memory.ledgers.get(base) ?? '[]') as string[],
    );
    let padding = MOVE_BYTES_MIN;
    const pass = async (): Promise<void> => {
      for (const [index, { name: volume }] of volumes.entries()) {
        const files = [...this.#open(volume).files];
        const count = files.filter((file, at) => file !== sent[index]?.[at]).length;
        sent[index] = files;
        onProgress({ volume, bytes: 0, totalBytes: 0 });
        for (let done = 1; done <= count; done++) {
          const size = await this.host.readFile(signal);
          this.counts.movedFiles++;
          onProgress({ volume, bytes: done * size, totalBytes: count * size });
        }
      }
      await changes.put(encode(sent, padding));
      padding = 0;
    };
    const endPass = async (isFinal: boolean): Promise<void> => {
      await changes.put(encode(isFinal ? 'commit' : 'flush'));
      await sleep(this.clock, 0, signal);
      if (isFinal) changes.close();
    };
    return { changes, pass, endPass, [Symbol.asyncDispose]: async () => changes.close() };
  }

  async look(name: string, verifies: boolean, signal: AbortSignal): Promise<HeldRound | undefined> {
    const { files, memory } = this.#open(name);
    const { pending } = memory;
    if (pending !== undefined) {
      files.length = 0;
      await sleep(this.clock, STEP_MS, signal);
      if (this.host.disk === 'full') return { round: pending.round, error: 'no space left on device' };
      files.splice(0, Infinity, ...pending.files);
      Object.assign(memory, { held: { round: pending.round, files: JSON.stringify(files) }, pending: undefined });
    }
    if (verifies && memory.held?.files !== JSON.stringify(files)) memory.held = undefined;
    return memory.held && { round: memory.held.round };
  }

  async note(name: string, round: Round | undefined): Promise<void> {
    const { memory } = this.#open(name);
    Object.assign(memory, { held: round && memory.held && { ...memory.held, round }, pending: undefined });
  }

  async adopt(name: string, round: Round): Promise<void> {
    const { files, memory } = this.#open(name);
    memory.held = { round, files: JSON.stringify(files) };
  }

  async *describe(name: string): AsyncGenerator<Uint8Array, void, undefined> {
    yield new TextEncoder().encode(JSON.stringify(this.#open(name).files));
  }

  async receive(
    standbys: readonly RoundVolume[],
    changes: AsyncIterable<Uint8Array>,
    onPass: (() => void) | undefined,
    signal: AbortSignal,
  ): Promise<void> {
    for (const { name, base } of standbys) {
      const held = await this.look(name, true, signal);
      if ((held?.error === undefined ? (held?.round.id ?? '') : '') !== base)
        throw refusal('the standby copy has changed');
    }
    const instant = await this.#store(changes, onPass, signal);
    for (const [at, { name, next }] of standbys.entries())
      this.#open(name).memory.pending = { round: next, files: instant[at] ?? [] };
    for (const { name } of standbys) await this.look(name, false, signal);
  }

  async #store(changes: AsyncIterable<Uint8Array>, onPass: (() => void) | undefined, signal: AbortSignal) {
    let instant: readonly (readonly string[])[] = [];
    for await (const data of changes) {
      // Tunnels join pieces that wait together.
      for (const text of new TextDecoder().decode(data).trimEnd().split('\n')) {
        const line = JSON.parse(text) as Line;
        if (line === 'commit') return instant;
        if (line === 'flush') onPass?.();
        else instant = line;
        if (this.host.disk === 'faulty') throw refusal('the copy differs from its source: a file is missing');
        await this.host.afterWrite(signal);
      }
    }
    throw refusal('the source has ended the round early');
  }

  #open(name: string): { readonly files: string[]; readonly memory: Memory } {
    const volume = this.host.volumes.get(name);
    if (volume === undefined) throw refusal(`swarmd cannot reach the files of volume ${name}`);
    const memory = this.#memories.get(volume) ?? { ledgers: new Map() };
    this.#memories.set(volume, memory);
    return { files: volume.files, memory };
  }
}

function encode(line: Line, bytesMin = 0): Uint8Array {
  return new TextEncoder().encode(`${JSON.stringify(line).padEnd(bytesMin)}\n`);
}

async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  let text = '';
  const decoder = new TextDecoder();
  for await (const chunk of chunks) text += decoder.decode(chunk, { stream: true });
  return text;
}
