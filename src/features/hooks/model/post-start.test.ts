import { expect, it } from 'vitest';

import { create, hookReport, masked, TaskSpecSchema, withoutHealthReport } from '../../../api/index.js';
import { needsOf } from '../../../specs/needs.js';
import { hookSettings, hooksOf, POST_START_LABEL, type Hook } from './index.js';

function containerWith(hook: Hook) {
  const { labels, environment } = hookSettings([hook]);
  return { labels, env: Object.entries(environment).map((entry) => entry.join('=')) };
}

const specWith = (hook: Hook) => create(TaskSpecSchema, { runtime: { case: 'container', value: containerWith(hook) } });

it('keeps braces in a hook from becoming a template', () => {
  const hook = { command: ['echo', '{{{.Task.ID}}'], environment: { A: null } };
  expect(containerWith(hook).env.join()).not.toContain('{{');
  expect(hooksOf(containerWith(hook))).toEqual([hook]);
});

it('runs nothing without the label', () => {
  expect(hooksOf({ ...containerWith({ command: ['id'] }), labels: {} })).toEqual([]);
});

it.each([
  ['Privileged', '[{"command":["id"]}]', 'must be true or privileged'],
  ['true', '[{"command":["id"],"privileged":true}]', 'must be privileged'],
  ['true', '[{"command":["id"],"privileged":"true"}]', 'JSON list'],
  ['true', '[{"command":["id"],"dir":"/"}]', 'JSON list'],
  ['true', '[{"command":[]}]', 'JSON list'],
  ['true', '[null]', 'JSON list'],
  ['true', '', 'JSON list'],
])('refuses the label %s with the hooks %s', (label, text, problem) => {
  expect(() => hooksOf({ labels: { [POST_START_LABEL]: label }, env: [`SWARM_POST_START=${text}`] })).toThrow(problem);
});

it.each([
  [false, ['hooks', 'containers']],
  [true, ['privileged', 'hooks', 'containers']],
])('needs a node that can run a hook with privileged: %s', (privileged, abilities) => {
  expect(needsOf(specWith({ command: ['id'], privileged })).map(({ ability }) => ability)).toEqual(abilities);
});

it('hides a hook and its output from those who may not see variables', () => {
  expect(masked(specWith({ command: ['login', 'sesame'] })).runtime.value).toMatchObject({
    env: ['SWARM_POST_START=(hidden)'],
  });
  expect(withoutHealthReport(`ended with 1${hookReport('open\nsesame')}`)).toBe('ended with 1');
});
