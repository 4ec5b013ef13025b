import { expect, it } from 'vitest';

import { inheritedNamesIn, namesIn, valuesIn } from './env-file.js';

it('takes no comment, empty variable or line of a value for a name', () => {
  const text = '# A=1\r\nexport B = 1\r\nC=\r\nD=""\nKEY="x\\"\nc2VzYW1l==\n"\nE: \'\nF=1\'\nG';
  expect(namesIn(text)).toEqual(['B', 'E', 'KEY']);
});

it('knows every name that Compose takes', () => {
  const text = 'list[0]=a\nGRÖSSE=b\nspring.main-class=c';
  expect(namesIn(text)).toEqual(['GRÖSSE', 'list[0]', 'spring.main-class']);
  expect([...valuesIn(text).values()]).toEqual(['a', 'b', 'c']);
});

it('finds the names that stand alone, but not within a value', () => {
  expect(inheritedNamesIn('A\r\nexport B \nKEY="\nc2VzYW1l\n"\nC=\n# D\nE')).toEqual(['A', 'B', 'E']);
});
