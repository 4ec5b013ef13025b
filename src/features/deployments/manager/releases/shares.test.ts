import { expect, it } from 'vitest';

import { create, Release_Step, ReleaseSchema } from '../../../../api/index.js';
import { shareOfNew } from './shares.js';

const { TRIAL, ROLLOUT, DOUBT, WITHDRAWN } = Release_Step;

it.each([
  ['a trial', { step: TRIAL, requestsPerSecond: 10 }, [1, 3, 3], 38],
  ['a trial under much traffic', { step: TRIAL, requestsPerSecond: 100 }, [1, 3, 3], 9],
  ['a trial among many replicas', { step: TRIAL, requestsPerSecond: 10 }, [1, 10, 10], 15],
  ['a hold', { step: TRIAL, isHeld: true, requestsPerSecond: 100 }, [1, 3, 3], 2],
  ['a hold with one old task left', { step: ROLLOUT, isHeld: true, requestsPerSecond: 100 }, [2, 1, 3], 62],
  ['a rollout', { step: ROLLOUT }, [3, 1, 4], 72],
  ['a doubt', { step: DOUBT }, [1, 1, 1], 38],
  ['a withdrawal', { step: WITHDRAWN }, [1, 2, 3], 0],
  ['a withdrawal that one old task cannot carry', { step: WITHDRAWN }, [10, 1, 10], 85],
])('gives the new version its share in %s', (_what, release, [newTasks = 0, oldTasks = 0, replicas = 0], percent) => {
  expect(Math.round(100 * shareOfNew(create(ReleaseSchema, release), { newTasks, oldTasks, replicas }))).toBe(percent);
});
