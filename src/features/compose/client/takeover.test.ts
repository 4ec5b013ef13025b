import { expect, it } from 'vitest';
import type { StackPlan } from '../../../api/index.js';
import type { Prepared } from './prepare.js';
import { takeoverObstacles, takeoverTimeMs } from './takeover.js';

const VOLUME = { type: 'volume', source: 'pg', target: '/data' };
const FOLDER = { type: 'bind', source: '/srv/data', target: '/data' };

/** Compose runs `db` on w1. */
function obstacles(volumes: object[], nodeId: string): readonly string[] {
  const project = { name: 'shop', services: { db: { volumes } }, volumes: { pg: { name: 'app_pg' } } };
  const deployTarget = {
    projectNodeId: 'w1',
    takeoverContainers: [],
    adopted: { services: ['db'] },
    hostnames: new Map([['w1', 'w1']]),
  };
  const steps = [{ name: 'shop_db', plan: { slots: [{ start: { nodeId, hostname: nodeId } }] } }];
  return takeoverObstacles({ project, deployTarget } as unknown as Prepared, { steps } as StackPlan);
}

it.each([VOLUME, FOLDER])('refuses a takeover that would start a service away from its $type', (mount) => {
  expect(obstacles([mount], 'w2')).toEqual([expect.stringContaining('would start on w2, but its files are on w1')]);
  expect(obstacles([mount], 'w1')).toEqual([]);
});

it('lets a service without files start anywhere', () => {
  expect(obstacles([], 'w2')).toEqual([]);
});

it('leaves the stack a minute to start after a build has used up the timeout', () => {
  expect(takeoverTimeMs(300_000, 10)).toBe(60_000);
});
