import { expect, it } from 'vitest';

import { create, ServiceSchema } from '../../../api/index.js';
import { labelFindings } from './label-warnings.js';

const DAILY = { 'com.swarmkit.cron': '@daily' };

function warning(labels: Record<string, string>, ofContainer = {}): string | undefined {
  const task = { runtime: { case: 'container', value: { labels: ofContainer } } } as const;
  const spec = { annotations: { labels }, mode: { case: 'replicated', value: {} }, task } as const;
  return labelFindings(create(ServiceSchema, { spec }))[0]?.why;
}

it.each([
  ['com.swarmkit.cron.timezone', 'CET', 'did you mean com.swarmkit.cron.zone?'],
  ['com.swarmkit.cron.timeout', '1h', 'did you mean com.swarmkit.cron.deadline?'],
  ['com.swarmkit.revisions', '3', 'did you mean com.swarmkit.stack.revisions?'],
  ['com.swamrkit.cron', '', 'did you mean com.swarmkit.cron?'],
  ['swarmkit.cron.schedule', '', 'did you mean com.swarmkit.cron?'],
  ['com.swarmkit.versions', '3', 'on the secret or config'],
  ['com.swarmkit.colour', '', 'the swarm knows'],
  ['com.swarmkit.cron.deadline', '10', 'such as 1h30m'],
  ['com.swarmkit.cron.zone', 'BST', 'BST means Asia/Dhaka here: write the name of a place, such as Europe/London'],
  ['com.swarmkit.cron.zone', 'ast', 'means America/Anchorage'],
])('warns of %s=%s', (label, value, text) => {
  expect(warning({ ...DAILY, [label]: value })).toContain(text);
});

it('warns of a label that only the container has', () => {
  expect(warning({}, DAILY)).toContain('put it on the service, with deploy.labels');
  expect(warning(DAILY, DAILY)).toBeUndefined();
});

it('says nothing about right labels and those of other programs', () => {
  expect(warning({ ...DAILY, 'com.swarmkit.cron.zone': 'CET', 'swarm.cronjob.schedule': '' })).toBeUndefined();
});
