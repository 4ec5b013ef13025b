import type { Change } from './change.js';
import { encodeChange } from './encode.js';
import { TRANSACTION_BYTES_MAX, TRANSACTION_CHANGES_MAX, type Batch, type WriteTransaction } from './store.js';
import { storeError } from './store-error.js';
import type { Transaction } from './transaction.js';

/** Encoded bytes at which a piece is proposed. The last quarter is left for the next item, as in SwarmKit. */
const PIECE_BYTES = (TRANSACTION_BYTES_MAX * 3) / 4;

export interface BatchHost {
  /** Opens a transaction for the writer. Closes the open piece of any other batch first. */
  open(writer: BatchWriter): Transaction;
  /** Runs `change`; undoes its changes if it throws. */
  run<T>(transaction: Transaction, change: (tx: WriteTransaction) => T): T;
  /** Proposes changes. They must be older than all others that are not proposed yet. */
  submit(changes: readonly Change[], encoded: readonly Uint8Array[] | undefined): Promise<void>;
  /** Whether changes must be encoded and limits apply. */
  readonly replicated: boolean;
}

/** Combines small transactions into pieces that fit the limits. Proposes each piece as soon as it is full. */
export class BatchWriter implements Batch {
  #transaction: Transaction | undefined;
  #encoded: Uint8Array[] = [];
  #bytes = 0;
  #failure: { readonly error: unknown } | undefined;
  #committedChanges = 0;
  readonly #pieces: Promise<void>[] = [];

  constructor(readonly host: BatchHost) {}

  /** Whether it holds changes that are not proposed yet. */
  get hasOpenPiece(): boolean {
    return this.#transaction !== undefined;
  }

  update<T>(change: (tx: WriteTransaction) => T): T {
    this.#throwFailure();
    this.#transaction ??= this.host.open(this);
    const transaction = this.#transaction;
    const before = transaction.changes.length;
    const result = this.host.run(transaction, change);
    this.#account(transaction, before);
    this.#throwFailure();
    if (transaction.changes.length >= TRANSACTION_CHANGES_MAX || this.#bytes >= PIECE_BYTES) this.flush();
    return result;
  }

  /** Proposes the open piece. Another writer must call this before it builds on the piece's changes. */
  flush(): void {
    const transaction = this.#transaction;
    if (transaction === undefined) return;
    this.#transaction = undefined;
    transaction.close();
    this.#submit(transaction.changes);
  }

  /** Undoes the open piece and refuses further updates. Proposed pieces stay. */
  fail(error: unknown): void {
    this.#failure ??= { error };
    this.#transaction?.undo();
    this.#transaction?.close();
    this.#transaction = undefined;
  }

  /** Waits for all pieces. Returns the number of changes, or throws the first error. */
  async finish(): Promise<number> {
    await Promise.all(this.#pieces);
    this.#throwFailure();
    return this.#committedChanges;
  }

  /** Adds the item's changes to the piece. If both together exceed the limits, proposes the earlier ones first. */
  #account(transaction: Transaction, before: number): void {
    if (!this.host.replicated) return;
    const encoded = transaction.changes.slice(before).map(encodeChange);
    let bytes = 0;
    for (const chunk of encoded) bytes += chunk.length;
    if (bytes > TRANSACTION_BYTES_MAX || encoded.length > TRANSACTION_CHANGES_MAX) {
      const table = transaction.changes[before]?.table ?? 'task';
      transaction.undo(before);
      throw storeError('too-large', table, { changes: encoded.length, bytes });
    }
    const together = this.#encoded.length + encoded.length;
    if (together > TRANSACTION_CHANGES_MAX || this.#bytes + bytes > TRANSACTION_BYTES_MAX) {
      this.#submit(transaction.changes.splice(0, before));
    }
    for (const chunk of encoded) this.#encoded.push(chunk);
    this.#bytes += bytes;
  }

  #throwFailure(): void {
    if (this.#failure !== undefined) throw this.#failure.error;
  }

  #submit(changes: readonly Change[]): void {
    const encoded = this.host.replicated ? this.#encoded : undefined;
    this.#encoded = [];
    this.#bytes = 0;
    if (changes.length === 0) return;
    this.#pieces.push(
      this.host.submit(changes, encoded).then(
        () => {
          this.#committedChanges += changes.length;
        },
        (error: unknown) => {
          this.#failure ??= { error };
        },
      ),
    );
  }
}
