import { readdirSync, readFileSync } from 'node:fs';

import { expect, it } from 'vitest';

import { FOLDER } from './transcript.js';

const PROSE_COLUMNS_MAX = 120;

/** A command to copy cannot be broken, and the columns of a piped list are as wide as their cells. */
function isProse(line: string): boolean {
  const isCommand = /^\s*(\$ )?(swarmctl|docker|ssh|cd) /.test(line);
  const isTableRow = line.trim().split(/ {2,}/).length > 3;
  return !isCommand && !isTableRow;
}

it('has no line of prose over 120 characters in any transcript', () => {
  const tooLong = readdirSync(FOLDER).flatMap((name) =>
    readFileSync(`${FOLDER}${name}`, 'utf8')
      .split('\n')
      .filter((line) => line.length > PROSE_COLUMNS_MAX && isProse(line))
      .map((line) => `${name}: ${line}`),
  );
  expect(tooLong).toEqual([]);
});
