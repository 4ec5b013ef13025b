import { expect, it } from 'vitest';
import { checkKeys } from './keys.js';
import { Remarks } from './remarks.js';

it('refuses pre_start, and points to a job that the service waits for', () => {
  const remarks = new Remarks();
  const web = { image: 'web', pre_start: [{ command: ['migrate'] }] };
  checkKeys({ name: 'shop', services: { web } }, remarks);
  expect(remarks.obstacles).toEqual([expect.stringMatching(/web\.pre_start.*service_completed_successfully/)]);
});
