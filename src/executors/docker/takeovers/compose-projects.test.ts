import { expect, it } from 'vitest';

import { AdoptedFolderSchema, create, NAMESPACE_LABEL } from '../../../api/index.js';
import { NEVER } from '../../../base/index.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import { EngineProjects } from './compose-projects.js';
import type { Engine } from '../engine/engine.js';
import type { AsideVolumes } from './own-files.js';

const PROJECT = 'com.docker.compose.project';
const OF_SHOP = { [PROJECT]: 'shop', 'com.docker.compose.oneoff': 'False' };
const TASK = { 'com.docker.swarm.task.id': 't', [NAMESPACE_LABEL]: 'shop' };

type Entry = { readonly Id: string; readonly State?: string; readonly Labels: Record<string, string> };

/** An engine with these answers and lists, by path. */
function begin(answers: Record<string, object> = {}, lists: Record<string, Entry[]> = {}) {
  const changes: EngineRequest[] = [];
  const call = async (request: EngineRequest) => {
    changes.push(request);
    return answers[request.path];
  };
  const labelled = async (path: string, label: string) =>
    (lists[path] ?? []).filter(({ Labels }) => Object.entries(Labels).some((pair) => pair.join('=') === label));
  const clock = { nowMs: () => 0 };
  const find = async (path: string) => answers[path];
  const files = { localPath: async () => undefined, lacks: async (path: string) => path === '/gone' };
  const engine = { clock, call, callIfPresent: call, labelled, find, ...files };
  return { projects: new EngineProjects(engine as unknown as Engine, {} as AsideVolumes), changes };
}

it("saves only the project's own containers and networks, with all that is needed to start them again", async () => {
  const inspected = {
    State: { Status: 'running', StartedAt: 'noon' },
    Config: { Labels: { 'com.docker.compose.depends_on': 'db:service_healthy:false' } },
    HostConfig: { RestartPolicy: { Name: 'on-failure', MaximumRetryCount: 3 } },
  };
  const web = { Id: 'web', Labels: OF_SHOP };
  const foreign = { Id: 'foreign', Labels: { ...OF_SHOP, [PROJECT]: 'blog' } };
  const task = { Id: 'task', Labels: { ...OF_SHOP, ...TASK } };
  const ofBuiltImage = { Id: 'plain', Labels: { [PROJECT]: 'shop' } };
  const containers = [web, foreign, task, ofBuiltImage];
  const { projects } = begin(Object.fromEntries(containers.map(({ Id }) => [`/containers/${Id}/json`, inspected])), {
    '/containers/json': containers,
    '/networks': [{ Id: 'default', Labels: OF_SHOP }, foreign],
  });
  const restart = { restartPolicy: 'on-failure', restartAttempts: 3 };
  expect(await projects.save('shop', NEVER)).toMatchObject({
    containers: [{ id: 'web', startedAt: 'noon', dependsOn: { db: 'service_healthy' }, ...restart }],
    networkIds: ['default'],
  });
});

it.each([
  ['running', 'noon'],
  ['paused', 'noon'],
  ['restarting', 'noon'],
  ['exited', ''],
])('tells whether a container that is %s may write', async (Status, startedAt) => {
  const { projects } = begin({ '/containers/web/json': { State: { Status, StartedAt: 'noon' } } });
  expect(await projects.stateOf('web', NEVER)).toMatchObject({ startedAt });
});

it.each<[string, boolean, string, Entry['Labels']]>([
  ['a running task', true, 'running', TASK],
  ['a paused task', true, 'paused', TASK],
  ['an ended task', false, 'exited', TASK],
  ['a task of another stack', false, 'running', { ...TASK, [NAMESPACE_LABEL]: 'blog' }],
  ["a plain container with the stack's label", false, 'running', { [NAMESPACE_LABEL]: 'shop' }],
])('counts %s as the stack at work: %s', async (_, runs, State, Labels) => {
  const ended = { Id: 'ended', State: 'exited', Labels: TASK };
  const { projects } = begin({}, { '/containers/json': [ended, { Id: 'one', State, Labels }] });
  expect(await projects.runsTasksOf('shop', NEVER)).toBe(runs);
});

it('removes a container without its anonymous volumes, which the stack uses now', async () => {
  const { projects, changes } = begin();
  await projects.remove('db', NEVER);
  expect(changes).toEqual([{ method: 'DELETE', path: '/containers/db', query: { force: true } }]);
});

it('removes a network only if no container is connected', async () => {
  const { projects, changes } = begin({ '/networks/used': { Containers: { guest: {} } }, '/networks/empty': {} });
  await projects.removeNetwork('used', NEVER);
  await projects.removeNetwork('empty', NEVER);
  expect(changes).toEqual([{ method: 'DELETE', path: '/networks/empty' }]);
});

it('binds a folder only if no volume of that name has other files', async () => {
  const folder = create(AdoptedFolderSchema, { volume: 'data', directory: '/srv/data' });
  const bind = (Options: object | null) => begin({ '/volumes/create': { Options } }).projects.bind(folder, NEVER);
  await expect(bind({ device: '/srv/data' })).resolves.toBeUndefined();
  await expect(bind({ device: '/srv/other' })).rejects.toThrow('exists already, with other files');
  await expect(bind(null)).rejects.toThrow('exists already, with other files');
});

it('does not take a path that is out of reach for one without files', async () => {
  await expect(begin().projects.hashFiles('/srv/app/web')).rejects.toThrow('cannot read /srv/app/web');
  expect(await begin().projects.hashFiles('/gone')).toEqual({});
});
