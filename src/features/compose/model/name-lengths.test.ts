import { expect, it } from 'vitest';
import { create, StackItemSchema } from '../../../api/index.js';
import { checkNameLengths } from './name-lengths.js';
import { Remarks } from './remarks.js';

it.each([
  ['service', 63],
  ['network', 63],
  ['secret', 64],
  ['config', 64],
] as const)("refuses a %s whose name is longer than %i characters with the stack's", (kind, lengthMax) => {
  const stack = 'p'.repeat(40);
  const fitting = 'k'.repeat(lengthMax - 41);
  const items = [fitting, `${fitting}x`].map((key) =>
    create(StackItemSchema, { object: { case: kind, value: { annotations: { name: `${stack}_${key}` } } } }),
  );
  const remarks = new Remarks();
  checkNameLengths(items, stack, remarks);
  expect(remarks.obstacles).toEqual([
    `${kind}s.${fitting}x: its full name has ${lengthMax + 1} characters, and ${lengthMax} are allowed: shorten it, or the stack's name`,
  ]);
});
