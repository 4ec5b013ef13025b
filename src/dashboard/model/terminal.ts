/** In base64 they fit the limit of a request. */
export const KEY_BYTES_MAX = 6_000;

export interface TerminalSize {
  readonly rows: number;
  readonly columns: number;
}

/** The body of `POST /terminal/input`. */
export interface TerminalInput extends TerminalSize {
  readonly id: string;
  /** Counts from 1. The last one may be repeated, and then types nothing. */
  readonly seq: number;
  /** In base64. */
  readonly keys: string;
}

/**
 * The events in the answer to `POST /terminal`. Each has one text: the title, the terminal's id, output in base64, why
 * the shell ended, or why the session did.
 */
export type TerminalEvent = 'title' | 'open' | 'output' | 'end' | 'closed';
