import { expect, it } from 'vitest';

import { CompareProjectRequestSchema, create, Mount_Type } from '../../../api/index.js';
import { Code, NEVER, SwarmError } from '../../../base/index.js';
import { FIRST_START_LABEL, PATIENT } from '../../../features/start-order/model/index.js';
import type { EngineRequest } from '../../../platform/docker-client/index.js';
import { compareContainers } from './compose-comparison.js';
import type { Engine } from '../engine/engine.js';

const LOG_CONFIG = { Type: 'local', Config: { tag: 'web' } };

const RUNNING = {
  Id: 'old',
  Image: 'sha256:1',
  Config: { Image: 'web', User: '1000', Labels: { 'traefik.enable': 'true' } },
  HostConfig: { Runtime: 'crun', LogConfig: LOG_CONFIG, RestartPolicy: { Name: 'always' } },
  Mounts: [{ Type: 'volume', Name: 'rows', Destination: '/rows', RW: true }],
};

/** Compares a container with its service, on an engine whose default runtime is crun and which fails one request. */
async function compare(failingPath?: string) {
  const requests: EngineRequest[] = [];
  const call = async (request: EngineRequest): Promise<unknown> => {
    const { path } = request;
    requests.push(request);
    if (path === failingPath) throw new SwarmError(Code.INTERNAL, 'no space left');
    if (path.startsWith('/images')) return { Id: 'sha256:1', Config: { Volumes: { '/data': {} } } };
    if (path === '/containers/old/json') return RUNNING;
    if (path !== '/containers/trial/json') return { Id: 'trial' };
    const { HostConfig, ...Config } = (requests.find(({ body }) => body)?.body ?? {}) as { HostConfig?: object };
    return { Config, HostConfig: { ...HostConfig, Runtime: 'crun' } };
  };
  const engine = { call, callIfPresent: call, find: (path: string) => call({ method: 'GET', path }) };
  const container = {
    labels: { 'traefik.enable': 'true', [FIRST_START_LABEL]: PATIENT },
    mounts: [{ type: Mount_Type.VOLUME, source: 'rows', target: '/rows' }],
  };
  const logDriver = { name: 'local', options: LOG_CONFIG.Config };
  const request = create(CompareProjectRequestSchema, {
    replacements: { old: { task: { runtime: { case: 'container', value: container }, logDriver } } },
  });
  const differences = await compareContainers(engine as unknown as Engine, request, NEVER);
  return { texts: differences.map(({ text }) => text), changes: requests.filter(({ method }) => method !== 'GET') };
}

const REMOVAL = { method: 'DELETE', path: '/containers/trial', query: { v: true } };

it("learns the engine's defaults from a container without labels, mounts and networks, which it removes", async () => {
  const { texts, changes } = await compare();
  expect(texts).toEqual(['user: 1000 -> unset']);
  const body = { Image: 'sha256:1', HostConfig: { NetworkMode: 'none', Tmpfs: { '/data': '' } } };
  expect(changes).toMatchObject([{ path: '/containers/create', body }, REMOVAL]);
  expect(JSON.stringify(changes)).not.toMatch(/Labels|Mounts/);
});

it('says that a comparison has failed, and still removes that container', async () => {
  const { texts, changes } = await compare('/containers/trial/json');
  expect(texts).toEqual(['its other settings cannot be compared: no space left']);
  expect(changes.slice(1)).toEqual([REMOVAL]);
});
