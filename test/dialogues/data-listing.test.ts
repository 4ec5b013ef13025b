import { afterEach, beforeEach, expect, it } from 'vitest';

import { Data } from '../../src/api/index.js';
import { NEVER, orAborted, sleep } from '../../src/base/index.js';
import { volumeRows } from '../../src/dashboard/volumes.js';
import { managerAt } from '../../src/dashboard/manager.js';
import { swarmWith } from '../../src/dashboard/model/swarm.test-helper.js';
import { createClient } from '../../src/rpc/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

let dialogue: ServiceDialogue;
let measured: { begun: number; open: number; openMax: number; takesMs: number };

const volumesOn = (node: string) => dialogue.world.host(node).executor.localVolumes;
const rows = () => dialogue.world.wait(volumeRows(managerAt(dialogue.world.channel()), swarmWith({}), NEVER));

beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  const create = 'service create --image db:1 --label com.swarmkit.data=stay --constraint';
  for (const command of [
    'nodes w1 w2',
    `${create} node.id==w1 --name db --volume pg:/pg --volume wal:/wal`,
    `${create} node.id==w2 --name web --volume files:/files`,
    'advance 5s',
  ]) {
    await dialogue.answer(command);
  }
  measured = { begun: 0, open: 0, openMax: 0, takesMs: 0 };
  const volumes = volumesOn('w1');
  const measure = volumes.measure.bind(volumes);
  volumes.measure = async (name, signal) => {
    measured.begun++;
    measured.openMax = Math.max(measured.openMax, ++measured.open);
    await sleep(dialogue.world.clock, measured.takesMs, signal);
    measured.open--;
    return measure(name, signal);
  };
});

afterEach(() => dialogue.stop());

it('measures big volumes one at a time in the background, rests, and shows the age of a size', async () => {
  measured.takesMs = 30_000;
  expect(await dialogue.answer('data ls -q')).toMatch(/^files\npg\nwal/);
  expect(measured.begun).toBe(0);
  const first = await dialogue.answer('data ls');
  expect(first).toMatch(/files +w2 +ready +web +95.37 MiB +no job +none\npg +w1 +ready +db +unknown/);
  expect(first).toContain('the size of pg is unknown: it is being measured');
  await dialogue.answer('advance 170s');
  expect(await dialogue.answer('data ls')).toMatch(/pg +w1 +ready +db +95.37 MiB \(2 minutes ago\)/);
  expect(measured).toMatchObject({ begun: 2, openMax: 1 });
});

it('answers while an engine hangs', async () => {
  volumesOn('w1').inspect = (_name, signal) => orAborted(new Promise(() => undefined), signal);
  const { world } = dialogue;
  const listing = createClient(Data, world.channel()).listData({ ageMsMax: 0 }, { signal: NEVER, timeoutMs: 2_500 });
  const notes = (await world.wait(listing)).volumes.map(({ sizeNote }) => sizeNote);
  expect(notes).toEqual(['', 'its node has not answered yet', 'its node has not answered yet']);
});

it('shows the dashboard node and users without a task, and a lost volume, but seldom measures for it', async () => {
  await dialogue.answer('service update db --replicas 0');
  for (let poll = 0; poll < 12; poll++) {
    await rows();
    await dialogue.answer('advance 10s');
  }
  const size = { bytes: 100_000_000 };
  expect((await rows())[1]).toMatchObject({
    name: 'pg',
    nodes: ['w1'],
    services: ['db'],
    data: { state: 'ready', size },
  });
  expect(measured.begun).toBe(2);
  volumesOn('w1').volumes.delete('pg');
  await dialogue.answer('advance 30s');
  expect((await rows())[1]?.data).toEqual(expect.objectContaining({ state: 'missing', isUnavailable: true }));
  expect(await dialogue.answer('data ls')).toMatch(/pg +w1 +missing +db +unknown/);
});
