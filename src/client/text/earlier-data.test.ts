import { expect, it } from 'vitest';

import { create, DeploymentSchema } from '../../api/index.js';
import { earlierDataLines } from './earlier-data.js';

it('names the first backup after the revision to which a stack goes back', () => {
  const deployments = [{}, { pg: 'aa' }, {}, { pg: 'bb' }, { pg: '' }].map((snapshots, at) =>
    create(DeploymentSchema, { revision: at + 1, wayBack: at, order: { snapshots } }),
  );
  expect([1, 2, 4, 5].map((target) => earlierDataLines(deployments, target, 'swarmctl').join())).toEqual([
    expect.stringMatching(/before revision 2.*restore pg --snapshot aa$/),
    expect.stringMatching(/before revision 4.*restore pg --snapshot bb$/),
    expect.stringMatching(/swarmctl data snapshots pg$/),
    '',
  ]);
});

it('restores volumes that were captured together with one command', () => {
  const deployment = create(DeploymentSchema, {
    revision: 2,
    order: { snapshots: { pg: 'aa', files: 'bb', wal: 'aa' } },
  });
  expect(earlierDataLines([deployment], 1, 'swarmctl').slice(1)).toEqual([
    '  swarmctl data restore pg wal --snapshot aa',
    '  swarmctl data restore files --snapshot bb',
  ]);
});
