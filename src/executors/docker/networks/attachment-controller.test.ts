import { create } from '@bufbuild/protobuf';
import { expect, it, onTestFinished } from 'vitest';

import { NetworkSchema, TaskSchema } from '../../../api/index.js';
import { canceled, SILENT_LOGGER, type WakeUp } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { PreparedAttachments } from './prepared-attachments.js';
import { AttachmentController } from './attachment-controller.js';
import type { Engine } from '../engine/engine.js';
import { EngineNetworks } from './engine-networks.js';

/** An attachment for a container that is still to come, and the engine's answers about that container. */
function world() {
  const clock = new SimClock();
  const network = create(NetworkSchema, { id: 'n1', spec: { annotations: { name: 'six' } } });
  const task = create(TaskSchema, { id: 't1', networks: [{ network, addresses: ['10.0.0.7/24'] }] });
  const engine = {
    clock,
    log: SILENT_LOGGER,
    wakeUp: undefined as WakeUp | undefined,
    listed: [] as readonly object[],
    found: undefined as object | undefined,
    attachmentEvents: {
      listen: (_key: string, wakeUp: WakeUp) => {
        engine.wakeUp = wakeUp;
        return { [Symbol.dispose]: () => undefined };
      },
    },
    labelled: async () => engine.listed,
    find: async () => engine.found,
  };
  const networks = new EngineNetworks(engine as unknown as Engine, undefined);
  const controller = new AttachmentController(
    task,
    '',
    engine as unknown as Engine,
    networks,
    new PreparedAttachments(),
  );
  const life = new AbortController();
  onTestFinished(() => life.abort(canceled('the test')));
  let hasEnded = false;
  controller.wait(life.signal).then(
    () => (hasEnded = true),
    () => undefined,
  );
  const look = async (): Promise<boolean> => {
    engine.wakeUp?.notify();
    await clock.advance(1);
    return hasEnded;
  };
  return { clock, engine, look };
}

it('lasts while the engine lists its container, but does not find it yet', async () => {
  const { clock, engine, look } = world();
  engine.listed = [{ Id: 'c1' }];
  expect(await look()).toBe(false);
  const endpoint = { IPAMConfig: { IPv4Address: '10.0.0.7' } };
  const NetworkSettings = { Networks: { six: endpoint } };
  engine.found = { Id: 'c1', Config: {}, State: { Status: 'running' }, NetworkSettings };
  expect(await look()).toBe(false);
  await clock.advance(120_000);
  expect(await look()).toBe(false);
  engine.found = undefined;
  expect(await look()).toBe(true);
});

it('ends if no container comes', async () => {
  const { clock, look } = world();
  await clock.advance(59_000);
  expect(await look()).toBe(false);
  await clock.advance(2_000);
  expect(await look()).toBe(true);
});
