import { expect, it } from 'vitest';

import {
  Control,
  create,
  NAMESPACE_LABEL,
  NodeSchema,
  ProjectReportSchema,
  ServiceSchema,
  Takeover_State,
  TakeoverSchema,
} from '../../../api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../base/index.js';
import { bindService, LocalChannel } from '../../../rpc/index.js';
import { SeededRandom, SimClock } from '../../../sim/index.js';
import { MemoryStore } from '../../../store/index.js';
import { takeovers } from '../model/takeovers.js';
import type { ProjectNodes } from './project-nodes.js';
import { TakeoverSteps, type StepDeps } from './takeover-steps.js';

const { SWITCHING, FINISHING, REVERTING, ADOPTED, REVERTED } = Takeover_State;
const MANAGER = { nodeId: 'm1', role: 'swarm-manager', clusterId: 'c' } as const;

/** What a leader does about a takeover in this state, whose stack has a service. */
async function stepsFrom(state: Takeover_State): Promise<string[]> {
  const clock = new SimClock();
  const random = new SeededRandom(1);
  const store = new MemoryStore({}, { clock });
  await store.update((tx) => {
    const spec = { annotations: { name: 'shop_db', labels: { [NAMESPACE_LABEL]: 'shop' } } };
    tx.create('service', create(ServiceSchema, { id: 'db', spec }));
    tx.create('node', create(NodeSchema, { id: 'w1' }));
    takeovers.put(tx, random, create(TakeoverSchema, { state, request: { project: { stack: 'shop', nodeId: 'w1' } } }));
  });
  const steps: string[] = [];
  const removeService = async () => {
    steps.push('remove the stack');
    return {};
  };
  const ask: ProjectNodes['ask'] = async (_, action) => {
    steps.push(`${action.case} Compose`);
    return create(ProjectReportSchema);
  };
  const connect = () => new LocalChannel([bindService(Control, { removeService })], () => MANAGER, { clock });
  const deps = { store, clock, random, log: SILENT_LOGGER, connect } as unknown as StepDeps;
  await new TakeoverSteps('shop', { ask } as ProjectNodes, deps, NEVER).run();
  return steps;
}

it.each([
  ['has no deployment', SWITCHING, ['remove the stack', 'resume Compose']],
  ['has failed', REVERTING, ['remove the stack', 'resume Compose']],
  ['has succeeded', FINISHING, ['remove Compose']],
  ['has ended as a stack', ADOPTED, []],
  ['has ended with Compose', REVERTED, []],
])('continues with a takeover that %s', async (_, state, steps) => {
  expect(await stepsFrom(state)).toEqual(steps);
});
