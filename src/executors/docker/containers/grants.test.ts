import { expect, it } from 'vitest';

import { create, namedResource, TaskSchema, type Task } from '../../../api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { Grants, rightsConfig } from './grants.js';

function task(label: string, value: string, ...cards: readonly string[]): Task {
  return create(TaskSchema, {
    spec: { runtime: { case: 'container', value: { labels: { [`com.swarmkit.${label}`]: value } } } },
    assignedGenericResources: cards.map((card) => namedResource('gpu', card)),
  });
}

it('refuses what the node does not allow or have, and keeps its cards while nvidia-smi fails', async () => {
  const clock = new SimClock();
  const answers = ['GPU 0: A (UUID: GPU-a)\n  MIG 1g.5gb Device 0: (UUID: MIG-b)'];
  const listCards = async (): Promise<string> => answers.pop() ?? Promise.reject(new Error('version mismatch'));
  const allowed = { devices: ['/dev/null', '/dev/unplugged'], gpus: true, privileged: false };
  const grants = new Grants(allowed, { clock, log: SILENT_LOGGER, listCards });
  await grants.detect(NEVER);
  await clock.advance(600_000);
  expect(await grants.detect(NEVER)).toEqual({ abilities: ['device.null', 'gpus'], cards: ['GPU-a'] });
  for (const each of [task('devices', '/dev/null'), task('gpus', 'all'), task('gpus', '1', 'GPU-a')]) {
    expect(grants.refusal(each)).toBeUndefined();
  }
  expect(grants.refusal(task('devices', '/dev/zero'))).toContain('--allow-device /dev/zero');
  expect(grants.refusal(task('devices', '/dev/unplugged'))).toContain('check that the device exists');
  expect(grants.refusal(task('privileged', 'true'))).toContain('--allow-privileged');
  expect(grants.refusal(task('gpus', '1'))).toContain('a stock leader assigns none');
});

it('asks the engine for all cards, and for nothing if a label is wrong', () => {
  expect(rightsConfig(task('gpus', 'all'), [])).toMatchObject({ DeviceRequests: [{ Count: -1 }] });
  expect(rightsConfig(task('devices', '/dev/../etc'), [])).toEqual({});
});
