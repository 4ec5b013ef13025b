/** Result of a syntax check. Errors have the texts of Go's decoder, which clients of Docker know. */
export type JsonSyntax =
  | { readonly kind: 'value'; readonly end: number }
  | { readonly kind: 'empty' }
  | { readonly kind: 'error'; readonly message: string };

/** Maximum nesting depth, as in Go. */
export const JSON_DEPTH_MAX = 10_000;

/** Characters that need no escape. One match skips them all, as a string may have millions. */
// oxlint-disable-next-line no-control-regex
const PLAIN_TEXT = /[^"\\\u0000-\u001f]*/y;

const ESCAPES = new Set(['"', '\\', '/', 'b', 'f', 'n', 'r', 't']);

/** Checks the first value of a text and returns its end. */
export function checkJsonSyntax(text: string, depthMax = JSON_DEPTH_MAX): JsonSyntax {
  const scanner = new Scanner(text, depthMax);
  scanner.space();
  if (scanner.atEnd) return { kind: 'empty' };
  try {
    scanner.value();
    return { kind: 'value', end: scanner.position };
  } catch (error) {
    if (error instanceof SyntaxError) return { kind: 'error', message: error.message };
    throw error;
  }
}

/** Scans one value without recursion. Throws a SyntaxError with Go's text. */
class Scanner {
  readonly #text: string;
  readonly #depthMax: number;
  position = 0;

  constructor(text: string, depthMax: number) {
    this.#text = text;
    this.#depthMax = depthMax;
  }

  get atEnd(): boolean {
    return this.position >= this.#text.length;
  }

  space(): void {
    while (' \t\r\n'.includes(this.#text[this.position] ?? 'x')) this.position++;
  }

  value(): void {
    // Open objects and arrays, outermost first.
    const open: ('{' | '[')[] = [];
    do {
      if (this.#begin(open)) continue;
      for (let inner = open.at(-1); inner !== undefined && !this.#continues(inner); inner = open.at(-1)) open.pop();
    } while (open.length > 0);
  }

  /**
   * Reads a scalar or an empty container, or enters a container with entries. True in the last case: its first value is
   * next.
   */
  #begin(open: ('{' | '[')[]): boolean {
    this.space();
    const first = this.#text[this.position];
    if (first !== '{' && first !== '[') {
      this.#scalar(first);
      return false;
    }
    if (open.length >= this.#depthMax) throw new SyntaxError('exceeded max depth');
    this.position++;
    this.space();
    if (this.#text[this.position] === (first === '{' ? '}' : ']')) {
      this.position++;
      return false;
    }
    open.push(first);
    if (first === '{') this.#key();
    return true;
  }

  /** Continues after a value. True if another value follows in the same container, false if the container ends. */
  #continues(enclosing: '{' | '['): boolean {
    this.space();
    const next = this.#take(enclosing === '{' ? 'after object key:value pair' : 'after array element', [
      ',',
      enclosing === '{' ? '}' : ']',
    ]);
    if (next !== ',') return false;
    if (enclosing === '{') this.#key();
    return true;
  }

  #key(): void {
    this.space();
    this.#take('looking for beginning of object key string', ['"']);
    this.#string();
    this.space();
    this.#take('after object key', [':']);
  }

  #scalar(first: string | undefined): void {
    switch (first) {
      case '"':
        this.position++;
        return this.#string();
      case 't':
        return this.#literal('true');
      case 'f':
        return this.#literal('false');
      case 'n':
        return this.#literal('null');
      default:
        if (first !== undefined && /[-0-9]/.test(first)) return this.#number();
        throw this.#unexpected('looking for beginning of value');
    }
  }

  #literal(word: string): void {
    for (const letter of word.split('')) this.#take(`in literal ${word} (expecting '${letter}')`, [letter]);
  }

  #string(): void {
    for (;;) {
      PLAIN_TEXT.lastIndex = this.position;
      this.position += PLAIN_TEXT.exec(this.#text)?.[0].length ?? 0;
      const character = this.#text[this.position];
      if (character === undefined || character < ' ') throw this.#unexpected('in string literal');
      this.position++;
      if (character === '"') return;
      if (character === '\\') this.#escape();
    }
  }

  #escape(): void {
    const character = this.#text[this.position];
    if (character === 'u') {
      this.position++;
      for (let digit = 0; digit < 4; digit++) {
        if (!/[0-9a-fA-F]/.test(this.#text[this.position] ?? '')) {
          throw this.#unexpected('in \\u hexadecimal character escape');
        }
        this.position++;
      }
      return;
    }
    if (character === undefined || !ESCAPES.has(character)) throw this.#unexpected('in string escape code');
    this.position++;
  }

  #number(): void {
    if (this.#text[this.position] === '-') this.position++;
    if (this.#text[this.position] === '0') this.position++;
    else this.#digits('in numeric literal');
    if (this.#text[this.position] === '.') {
      this.position++;
      this.#digits('after decimal point in numeric literal');
    }
    if (/[eE]/.test(this.#text[this.position] ?? '')) {
      this.position++;
      if (/[+-]/.test(this.#text[this.position] ?? '')) this.position++;
      this.#digits('in exponent of numeric literal');
    }
  }

  #digits(context: string): void {
    if (!/[0-9]/.test(this.#text[this.position] ?? '')) throw this.#unexpected(context);
    while (/[0-9]/.test(this.#text[this.position] ?? '')) this.position++;
  }

  #take(context: string, allowed: readonly string[]): string {
    const character = this.#text[this.position];
    if (character === undefined || !allowed.includes(character)) throw this.#unexpected(context);
    this.position++;
    return character;
  }

  #unexpected(context: string): SyntaxError {
    const code = this.#text.codePointAt(this.position);
    if (code === undefined) return new SyntaxError('unexpected EOF');
    return new SyntaxError(`invalid character ${quoted(String.fromCodePoint(code))} ${context}`);
  }
}

/** A character as Go quotes it. */
function quoted(character: string): string {
  if (character === "'") return `'\\''`;
  if (character === '"') return `'"'`;
  return `'${JSON.stringify(character).slice(1, -1)}'`;
}
