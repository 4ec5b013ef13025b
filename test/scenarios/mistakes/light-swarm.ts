import { Control } from '../../../src/api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../src/base/index.js';
import { FindingsWatch } from '../../../src/features/findings/manager/index.js';
import { createClient } from '../../../src/rpc/index.js';
import { FakeLog } from '../../../src/store/log.test-helper.js';
import { ServiceWorld } from '../harness/service-world.js';
import type { Swarm, SwarmOptions } from './swarm.js';

/** The components of a leader and two agents, without Raft and network. A new leader knows only the store. */
export function lightSwarm({ script, watcher, hasLimits }: SwarmOptions): Swarm {
  const world = new ServiceWorld(
    [watcher],
    hasLimits === true ? new FakeLog({ automatic: true, head: 0n }) : undefined,
  );
  const { store, clock } = world;
  const newWatch = (): FindingsWatch => new FindingsWatch({ store, clock, log: SILENT_LOGGER });
  let watch = newWatch();
  let added = 0;
  let channel = world.channel();
  world.script = script;
  return {
    clock,
    async start() {
      await world.start([watch]);
      channel = world.channel();
      for (const name of ['w1', 'w2']) await world.addNode(name, {}, {});
    },
    async addWorker() {
      const name = `n${++added}`;
      await world.addNode(name, {}, {});
      return { lose: () => world.loseNode(name), start: () => world.startNode(name) };
    },
    pass: (ms) => world.pass(ms),
    call: (ask) => world.wait(ask(createClient(Control, world.channel()))),
    store: () => store,
    channel: () => channel,
    findings: () => world.wait(watch.list(NEVER)),
    async changeLeader(gapMs) {
      channel.close();
      await world.stepDown();
      await world.pass(gapMs);
      watch = newWatch();
      world.lead([watch]);
      channel = world.channel();
    },
  };
}
