import { beforeEach, expect, it } from 'vitest';

import {
  create,
  Data,
  HandbackPlanSchema,
  Handbacks,
  NAMESPACE_LABEL,
  ServiceSchema,
  type HandbackPlan,
} from '../../../api/index.js';
import { Code, refusal, SwarmError } from '../../../base/index.js';
import { bindService } from '../../../rpc/index.js';
import { by } from '../../../store/index.js';
import { TestWorld } from '../world.test-helper.js';

const PLAN = create(HandbackPlanSchema, {
  isAdopted: true,
  nodeId: 'w1',
  moves: [{ volumes: ['pg'], replaced: ['pg'] }],
  backupJobs: ['backup'],
});
const ALL = ['backup', 'other', 'shop_db'];

let world: TestWorld;
/** How each plan of the leader differs from the usual one. */
let changes: Partial<HandbackPlan>[];
let steps: string[];
let moveError: Error | undefined;

const services = () => world.store.view((tx) => tx.find('service', by.all()).map(({ id }) => id)).sort();
const run = (flags = '--yes') => world.run(`stack rm shop --to-compose ${flags}`.trim());

async function* moveData() {
  if (moveError !== undefined) throw moveError;
  steps.push(`move beside ${services().join()}`);
  yield { volumes: ['pg'], serviceIds: [], asides: [] };
}

beforeEach(async () => {
  world = new TestWorld();
  changes = [];
  steps = [];
  moveError = undefined;
  await world.putCluster();
  for (const name of ALL) {
    const labels: Record<string, string> = name === 'shop_db' ? { [NAMESPACE_LABEL]: 'shop' } : {};
    await world.put('service', create(ServiceSchema, { id: name, spec: { annotations: { name, labels } } }));
  }
  const unknown = () => Promise.reject(new SwarmError(Code.UNIMPLEMENTED, 'not in this test'));
  const others = Object.fromEntries(Data.methods.map(({ localName }) => [localName, unknown]));
  world.extraServices = [
    bindService(Data, { ...others, moveData }),
    bindService(Handbacks, {
      planHandback: async ({ checksNode }) => ({ ...PLAN, ...(checksNode ? changes.shift() : {}) }),
      finishHandback: async () => {
        steps.push(`finish beside ${services().join()}`);
        return {};
      },
    }),
  ];
});

it('moves the data first, and removes only the stack and its backup jobs', async () => {
  expect(await run()).toMatchObject({ code: 0 });
  expect(steps).toEqual(['move beside backup,other,shop_db', 'finish beside other']);
});

it.each<[string, Partial<HandbackPlan>, string, string]>([
  ['the user has not agreed', {}, '', 'nothing was changed'],
  ['the user has not agreed, also without a takeover', { isAdopted: false, nodeId: '' }, '', 'nothing was changed'],
  ['the node refuses', { refusals: ['Compose already runs'] }, '--yes', 'Compose already runs'],
])('changes nothing if %s', async (_, change, flags, text) => {
  changes = [change];
  expect((await run(flags)).err).toContain(text);
  expect([steps, services()]).toEqual([[], ALL]);
});

it('keeps the stack if a refusal has come up during the moves', async () => {
  changes = [{}, { refusals: ['Compose already runs'] }];
  expect((await run()).err).toContain('nothing was removed');
  expect([steps.length, services()]).toEqual([1, ALL]);
});

it('keeps the stack if a move fails', async () => {
  moveError = refusal('no space');
  expect((await run()).err).toContain('no space');
  expect([steps, services()]).toEqual([[], ALL]);
});
