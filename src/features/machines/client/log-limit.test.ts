import { expect, it } from 'vitest';

import { Fleet } from './fleet.test-helper.js';
import { logLimit } from './log-limit.js';

const empty = () => new Fleet().add('m1').gatherFacts();

it('adds the limit to the settings that the engine has', async () => {
  const limit = logLimit({ ...(await empty()), engineConfig: '{"mtu": 1400, "log-opts": {"max-file": "9"}}' });
  expect(limit.kind === 'write' && JSON.parse(limit.config)).toEqual({
    mtu: 1400,
    'log-opts': { 'max-size': '10m', 'max-file': '9' },
  });
});

it.each([
  [{ engineConfig: '{"log-driver": "journald"}' }, {}, 'chosen already'],
  [{}, { logDriver: 'journald' }, 'chosen already'],
  [{ engineConfig: '{"log-opts": {"max-size": "1g"}}' }, {}, 'chosen already'],
  [{ engineCommand: 'dockerd --log-opt max-size=1g' }, {}, 'chosen already'],
  [{ engineCommand: 'dockerd --log-opt labels=a' }, {}, 'impossible'],
  [{ engineCommand: 'dockerd --config-file /etc/other.json' }, {}, 'impossible'],
  [{ engineConfig: '{' }, {}, 'impossible'],
  [{}, { swarmdVersion: '1' }, 'impossible'],
])('leaves an engine with %j and %j alone', async (facts, docker, kind) => {
  const base = await empty();
  expect(logLimit({ ...base, ...facts, docker: { ...base.docker!, ...docker } }).kind).toBe(kind);
});
