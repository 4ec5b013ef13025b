import type { Client, Leader } from '../../../src/client/index.js';
import type { Program } from './program.js';

/** Programs that compete for a lease. Each holder keeps storing marks with its token. */
export class Holders {
  /** The program that has last got the lease. */
  last: Program | undefined;
  readonly #leaders: Leader[] = [];
  readonly #problems: string[] = [];
  readonly #stop = new AbortController();
  readonly #ended: Promise<unknown>;
  #onMark = (): void => undefined;

  constructor(programs: readonly Program[]) {
    const { signal } = this.#stop;
    const compete = (program: Program) =>
      program.client
        .lead('marks', (leader) => this.#hold(program, leader), { signal })
        .catch((error: unknown) => error === signal.reason || this.#problems.push(String(error)));
    this.#ended = Promise.all(programs.map(compete));
  }

  /** Waits until a holder stores a mark, stops all, and returns what has gone wrong. */
  async end(swarm: Client): Promise<readonly string[]> {
    await new Promise<void>((resolve) => (this.#onMark = resolve));
    this.#stop.abort();
    await this.#ended;
    const marks = (await swarm.resources<number>('mark').list()).sort((a, b) => a.version - b.version);
    const late = marks.filter(({ payload }, at) => payload < (marks[at - 1]?.payload ?? 0));
    return [...this.#problems, ...late.map(({ name }) => `${name} was stored after a mark of a later holder`)];
  }

  async #hold(program: Program, leader: Leader): Promise<never> {
    const { token, client } = leader;
    for (const earlier of this.#leaders) {
      if (earlier.token >= token) this.#problems.push(`token ${token} has followed ${earlier.token}`);
      if (!earlier.signal.aborted) this.#problems.push(`${token} has begun while ${earlier.token} ran`);
    }
    this.#leaders.push(leader);
    this.last = program;
    for (let count = 0; ; count++) {
      await client.resources('mark').create({ name: `${token}-${count}`, payload: token });
      this.#onMark();
      await client.clock.sleep(400);
    }
  }
}
