import { expect, it } from 'vitest';

import {
  Cleanup,
  Control,
  Data,
  Dispatcher,
  Explain,
  NodeCA,
  Registries,
  Settings,
  SiteCertificates,
  Users,
} from '../../api/index.js';
import { isRepeatable } from './served-services.js';

it('repeats no change of a user', () => {
  const methods = [Cleanup, Control, Data, Explain, Registries, Settings, SiteCertificates, Users].flatMap(
    (service) => service.methods,
  );
  const others = methods.filter(isRepeatable).filter(({ localName }) => !/^(get|list)/.test(localName));
  expect(others.map(({ name }) => name)).toEqual([
    'ReportPruned',
    'PlanDrain',
    'ExplainTask',
    'PlanService',
    'CheckService',
    'CompareSecret',
  ]);
});

it('repeats reads, and what nodes need to come back', () => {
  const methods = [...Dispatcher.methods, ...NodeCA.methods, Control.method.listNodes, Data.method.listData];
  expect(methods.filter((method) => !isRepeatable(method))).toEqual([]);
});
