import { badValue } from '../usage-error.js';

const QUOTED = /^"((?:[^"]|"")*)"(,|$)/;
const PLAIN = /^([^,]*)(,|$)/;
/** A bare key, or a pair up to the comma before the next `key=`. The query of a URL holds no key. */
const PAIR = /^([^,=]*=.*?(?=,[^,=?]+=|$)|[^,=]*)(,|$)/s;

/**
 * Splits a comma-separated list as SwarmKit's flags do. A value in double quotes may contain commas, and `""` for a
 * quote. In other values, quotes are ordinary characters.
 */
export function splitList(flag: string, text: string): readonly string[] {
  return split(flag, text, PLAIN);
}

/** Splits a list of `key=value`. A comma belongs to the value unless another `key=` follows it. */
export function splitPairs(flag: string, text: string): readonly string[] {
  return split(flag, text, PAIR);
}

function split(flag: string, text: string, unquoted: RegExp): readonly string[] {
  if (text === '') return [];
  const values: string[] = [];
  let rest = text;
  while (true) {
    const quoted = rest.startsWith('"');
    const match = (quoted ? QUOTED : unquoted).exec(rest);
    if (match === null) {
      throw badValue(flag, text, 'separate values by commas and put one that holds a comma in double quotes');
    }
    const [whole, value = '', separator] = match;
    values.push(quoted ? value.replaceAll('""', '"') : value);
    if (separator !== ',') return values;
    rest = rest.slice(whole.length);
  }
}
