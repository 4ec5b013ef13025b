import { expect, test } from 'vitest';

import { ConfigSchema, create, ServiceSchema, UserSchema } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { Guard } from './guard.js';
import { judgeNew, judgeStored } from './judge.js';
import { StartedCommands } from './started-commands.js';

test('a follower asks the leader only for the objects on which a refusal depends', async () => {
  const inStack = (stack: string) =>
    create(ServiceSchema, {
      id: stack,
      spec: { annotations: { name: `${stack}_web`, labels: { 'com.docker.stack.namespace': stack } } },
    });
  let asked = 0;
  // Any other call would fail.
  const control = {
    listServices: async () => {
      asked++;
      return { services: [inStack('shop'), inStack('blog')] };
    },
  };
  const user = create(UserSchema, { name: 'ci', role: 'deploy', grant: { stacks: ['shop'] } });
  const store = new MemoryStore({}, { clock: new SimClock() });
  const guard = new Guard(
    { user, signal: NEVER, commands: new StartedCommands() },
    { control: control as never, store },
  );
  const call = { signal: NEVER };
  const foreign = guard.allow((requester) => judgeNew(requester, 'service', inStack('blog').spec), call);
  await expect(foreign).rejects.toThrow('stack blog is not granted');
  expect(asked).toBe(0);
  await guard.allowService('shop', call);
  await expect(guard.allowService('blog', call)).rejects.toThrow('stack blog is not granted');
  expect(asked).toBe(2);
});

test('a follower asks the leader for one config, not for all', async () => {
  const configs = ['shop', 'blog'].map((stack) =>
    create(ConfigSchema, {
      id: stack,
      spec: { annotations: { name: `${stack}_site`, labels: { 'com.docker.stack.namespace': stack } } },
    }),
  );
  const asked: string[][] = [];
  const listConfigs = async ({ filters: { idPrefixes } }: { filters: { idPrefixes: string[] } }) => {
    asked.push(idPrefixes);
    return { configs: configs.filter(({ id }) => idPrefixes.includes(id)) };
  };
  const user = create(UserSchema, { name: 'ci', role: 'deploy', grant: { stacks: ['shop'] } });
  const guard = new Guard(
    { user, signal: NEVER, commands: new StartedCommands() },
    { control: { listConfigs } as never, store: new MemoryStore({}, { clock: new SimClock() }) },
  );
  const allow = (id: string) => guard.allow((requester) => judgeStored(requester, 'config', id), { signal: NEVER });
  await allow('shop');
  await expect(allow('blog')).rejects.toThrow('stack blog is not granted');
  await expect(allow('gone')).rejects.toThrow('config gone not found');
  expect(asked).toEqual([['shop'], ['blog'], ['gone']]);
});
