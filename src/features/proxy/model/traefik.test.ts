import { expect, it } from 'vitest';

import { AnnotationsSchema, create } from '../../../api/index.js';
import { HOST_LABEL, HTTP2_LABEL } from './labels.js';
import { stopDelayMs } from './traefik.js';

it.each([
  [{}, 0],
  [{ [HOST_LABEL]: 'shop.test' }, 2_000],
  [{ [HOST_LABEL]: 'shop.test', [HTTP2_LABEL]: 'false' }, 2_000],
  [{ [HOST_LABEL]: 'shop.test api.test:9000', [HTTP2_LABEL]: '9000' }, 7_000],
])('delays the stop of a task with the labels %j by %d ms', (labels, delayMs) => {
  expect(stopDelayMs(create(AnnotationsSchema, { labels }))).toBe(delayMs);
});
