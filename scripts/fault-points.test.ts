import { parseAst } from 'rolldown/parseAst';
import { expect, it } from 'vitest';

import { faultPoints } from './fault-points.mjs';

it.each([
  ['function work() { return step(); }', true],
  ['export class Mover { async work() {} }', true],
  ['function work() { step(); return () => step(); }', true],
  ['function work() { return () => step(); }', false],
  ['class Mover { work() { return async () => step(); } }', false],
])('%s gets a fault point: %s', (source, expected) => {
  const { code } = faultPoints().transform.handler.call({ parse: parseAst }, source, '/src/features/a/manager/b.ts');
  expect(code.includes("faultPoint?.('a/manager/b.ts work')")).toBe(expected);
});
