import { expect, it } from 'vitest';

import { create, ListedRouteSchema, UrlCheckSchema } from '../../../api/index.js';
import { currentProblem, refusedPortText } from './url-checks.js';

it.each([
  [refusedPortText(80), 200, false],
  [refusedPortText(80), 502, true],
  [refusedPortText(80), 0, true],
  ['no certificate yet', 200, true],
])('judges the problem "%s" after the status %i', (problem, status, stays) => {
  const route = create(ListedRouteSchema, { url: 'https://a.test', port: 80, problem });
  expect(currentProblem(route, [create(UrlCheckSchema, { route: route.url, status })])).toBe(stays ? problem : '');
});

it('does not repeat an outage beside the check that has failed', () => {
  const route = create(ListedRouteSchema, { url: 'https://a.test', problem: 'it answers 500', isDown: true });
  expect(currentProblem(route, [create(UrlCheckSchema, { route: route.url, status: 500 })])).toBe('');
  expect(currentProblem(route, [])).toBe('it answers 500');
});
