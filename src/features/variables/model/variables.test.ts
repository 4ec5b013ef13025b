import { expect, it } from 'vitest';

import { namesIn } from './variables.js';

it('takes no comment, empty variable or line of a value for a name', () => {
  const text = '# A=1\r\nexport B = 1\r\nC=\r\nD=""\nKEY="x\\"\nc2VzYW1l==\n"\nE: \'\nF=1\'';
  expect(namesIn(text)).toEqual(['B', 'E', 'KEY']);
});
