import { expect, it } from 'vitest';

import { AssignDataRequestSchema, create } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import { lossIds } from '../../../specs/losses.js';
import { dataRecord } from '../model/index.js';
import { assign } from './assign.js';
import { CopyFinder } from './copy-finder.js';
import { FakeNodes } from './nodes.test-helper.js';

it('leaves no other copy than the one whose loss the request has named', async () => {
  const nodes = await FakeNodes.start();
  nodes.put('w2', 'pg');
  nodes.report = { sight: {} };
  await nodes.record();
  const deps = { ...nodes.deps, copies: new CopyFinder(nodes.deps) };
  const request = create(AssignDataRequestSchema, { volumes: ['pg'], nodeId: 'w1' });
  const lose = lossIds((await assign({ ...request, dryRun: true }, deps, NEVER)).losses);
  const home = () => nodes.store.view((tx) => dataRecord(tx, 'pg'))?.nodeId;

  nodes.before['stamp pg on w1'] = () => nodes.record({ copies: [] });
  await expect(assign({ ...request, lose }, deps, NEVER)).rejects.toThrow('have changed meanwhile');
  await expect(assign({ ...request, lose }, deps, NEVER)).rejects.toThrow('--lose pg@');
  expect(home()).toBe('w2');

  delete nodes.before['stamp pg on w1'];
  await nodes.record();
  await assign({ ...request, lose }, deps, NEVER);
  expect(home()).toBe('w1');
});
