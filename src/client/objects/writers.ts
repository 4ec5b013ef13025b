import { newId, offAbort, onAbort, type Random } from '../../base/index.js';
import { ATTEMPTS_MAX } from '../../features/coordination/model/write-terms.js';

/** The managers keep a receipt for each. More writes at a time than this would not be faster. */
const WRITERS_MAX = 256;

/** Makes one attempt at a time. Dispose of it when the write has ended. */
export interface Writer extends Disposable {
  /** Its id and the number of its next attempt. */
  next(): { readonly writer: string; readonly attempt: number };
}

/** The writers of a client. A write takes a free one, or waits for one. */
export class Writers {
  readonly #random: Random;
  readonly #free: Writer[] = [];
  readonly #waiting = new Set<(writer: Writer) => void>();
  #count = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  async take(signal: AbortSignal): Promise<Writer> {
    signal.throwIfAborted();
    return this.#free.pop() ?? (this.#count < WRITERS_MAX ? this.#create() : this.#wait(signal));
  }

  #create(): Writer {
    this.#count++;
    let id = '';
    let attempts = 0;
    const writer: Writer = {
      next: () => {
        attempts = (attempts % ATTEMPTS_MAX) + 1;
        if (attempts === 1) id = newId(this.#random);
        return { writer: id, attempt: attempts };
      },
      [Symbol.dispose]: () => {
        const [first] = this.#waiting;
        if (first === undefined) this.#free.push(writer);
        else first(writer);
      },
    };
    return writer;
  }

  #wait(signal: AbortSignal): Promise<Writer> {
    return new Promise((resolve, reject) => {
      const give = (writer: Writer): void => {
        this.#waiting.delete(give);
        offAbort(signal, giveUp);
        resolve(writer);
      };
      const giveUp = (): void => {
        this.#waiting.delete(give);
        reject(signal.reason as Error);
      };
      this.#waiting.add(give);
      onAbort(signal, giveUp);
    });
  }
}
