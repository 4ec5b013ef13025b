import { expect, it } from 'vitest';

import { create, DeployedService_State, DeployedServiceSchema } from '../../../api/index.js';
import { standingOf } from './deployment.js';

it('says that it counts only ready tasks, because the progress above it may count more as running', () => {
  const service = create(DeployedServiceSchema, { state: DeployedService_State.WORKING, wanted: 2, running: 1 });
  expect(standingOf(service, { isBrief: true })?.text).toContain('has 1 ready task of the new version');
});
