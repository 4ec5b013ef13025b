import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, expect, it } from 'vitest';

import { DisplacedError, type Controller } from '../../../agent/exec/index.js';
import { create, Mount_Type, taskName, TaskSchema } from '../../../api/index.js';
import { NEVER, SILENT_LOGGER } from '../../../base/index.js';
import { hookSettings } from '../../../features/hooks/model/index.js';
import { SystemClock } from '../../../platform/clock.js';
import { CryptoRandom } from '../../../platform/random.js';
import { FOLDERS_LABEL, NETWORK_MODE_LABEL, PROXY_LABEL } from '../../../specs/labels.js';
import { DockerExecutor } from '../executor.js';
import { FakeEngine } from '../engine/fake-engine.test-helper.js';

const HOOK = hookSettings([{ command: ['true'] }]);

/** A task that needs every step. */
const TASK = create(TaskSchema, {
  id: 'task1',
  nodeId: 'node1',
  annotations: { name: 'web' },
  spec: {
    runtime: {
      case: 'container',
      value: {
        image: 'nginx',
        labels: { ...HOOK.labels, [NETWORK_MODE_LABEL]: 'service:vpn', [FOLDERS_LABEL]: 'site', [PROXY_LABEL]: '' },
        env: Object.entries(HOOK.environment).map(([name, value]) => `${name}=${value}`),
        mounts: [{ type: Mount_Type.VOLUME, source: 'site', target: '/site' }],
      },
    },
  },
});

/** The requests that show a step, by their method and path. */
const EFFECTS: Readonly<Record<string, string>> = {
  'POST /images/create': 'pull',
  'GET /volumes/site': 'prepare folder',
  'GET /containers/json': 'find owner',
  'POST /containers/create': 'create',
  'DELETE /containers/web': 'delete',
  'POST /containers/web/start': 'start',
  'POST /containers/web/exec': 'run hook',
  'POST /containers/web/stop': 'stop',
};

let dir: string;
let engine: FakeEngine;
let executor: DockerExecutor;
let effects: string[];
/** The id of the owner's running container. */
let ownerId: string;
let isHookRunning: boolean;

/** Answers what the fake engine does not know. */
function answerTo(path: string): object | undefined {
  const own = engine.containers.get(taskName(TASK));
  switch (path) {
    case '/volumes/site':
      return { Driver: 'local', Mountpoint: join(dir, 'site'), Options: { device: 'server:/site' } };
    case '/containers/json': {
      const Labels = { 'com.docker.swarm.node.id': TASK.nodeId, 'com.docker.swarm.task.name': 'vpn' };
      return [{ Id: ownerId, Names: ['/vpn'], State: 'running', Labels }];
    }
    case `/containers/${ownerId}/json`:
      return { Id: ownerId, State: { Pid: 1 } };
    case '/containers/web/json':
      return (
        own && {
          Id: 'web',
          State: { Status: own.status, Pid: 1, ExitCode: 0 },
          Config: { Labels: own.labels },
          HostConfig: engine.hostConfig,
        }
      );
    case '/containers/web/exec':
      return { Id: 'hook' };
    case '/exec/hook/json':
      return { Running: isHookRunning, ExitCode: 0 };
    default:
      return undefined;
  }
}

function newController(): Controller {
  return executor.controller(TASK, { secret: () => undefined, config: () => undefined, volume: () => undefined });
}

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), 'swarmkit-steps-'));
  effects = [];
  ownerId = 'vpn1';
  isHookRunning = false;
  engine = new FakeEngine();
  engine.mishap = ({ method, url = '' }, response) => {
    const path = url.replace(/^\/v[\d.]+/, '').replace(/\?.*/, '');
    const effect = EFFECTS[`${method} ${path}`];
    if (effect !== undefined) effects.push(effect);
    const answer = answerTo(path);
    if (answer !== undefined) response.end(JSON.stringify(answer));
    return answer !== undefined;
  };
  const socket = join(dir, 'engine.sock');
  await new Promise<void>((resolve) => engine.server.listen(socket, resolve));
  executor = new DockerExecutor(
    { engineAddr: `unix://${socket}`, runtimeDir: join(dir, 'run'), stateDir: dir },
    { clock: new SystemClock(), random: new CryptoRandom(), log: SILENT_LOGGER },
  );
});

afterEach(async () => {
  await executor.close();
  engine.server.close();
  engine.server.closeAllConnections();
  rmSync(dir, { recursive: true, force: true });
});

it('calls the steps in their order', async () => {
  const controller = newController();
  await controller.prepare(NEVER);
  expect(effects.splice(0)).toEqual(['pull', 'prepare folder', 'find owner', 'create']);
  expect(existsSync(join(dir, 'run', TASK.id, 'proxy'))).toBe(true);
  await controller.start(NEVER);
  expect(effects).toEqual(['find owner', 'prepare folder', 'start', 'run hook']);
});

it('replaces an outdated container before it prepares the start', async () => {
  const controller = newController();
  await controller.prepare(NEVER);
  effects = [];
  ownerId = 'vpn2';
  await controller.start(NEVER);
  const replacement = ['find owner', 'delete', 'find owner', 'create'];
  expect(effects).toEqual([...replacement, 'find owner', 'prepare folder', 'start', 'run hook']);
});

it('only runs the outstanding hooks of a container that an earlier agent has started', async () => {
  await newController().prepare(NEVER);
  engine.start(taskName(TASK));
  effects = [];
  await newController().start(NEVER);
  expect(effects.splice(0)).toEqual(['run hook']);
  await newController().start(NEVER);
  expect(effects).toEqual([]);
});

it.each(['start', 'wait'] as const)('stops an adopted sidecar whose owner is gone, during %s', async (operation) => {
  await newController().prepare(NEVER);
  engine.start(taskName(TASK));
  ownerId = 'vpn2';
  // The earlier agent has started the hook, which still runs.
  writeFileSync(join(dir, 'run', TASK.id, 'hook-0'), 'hook');
  isHookRunning = true;
  await expect(newController()[operation](NEVER)).rejects.toThrow(DisplacedError);
  expect(effects).toContain('stop');
});

it('ends the hook of a sidecar whose owner is gone before the stop removes the files of the hook', async () => {
  await newController().prepare(NEVER);
  engine.start(taskName(TASK));
  effects = [];
  const answerAtOnce = engine.mishap;
  const hookArrived = Promise.withResolvers<void>();
  engine.mishap = (request, response) => {
    if (request.url?.endsWith('/containers/web/exec')) {
      response.on('close', () => effects.push('end hook'));
      hookArrived.resolve();
    } else if (request.url?.endsWith(`/containers/${ownerId}/json`)) {
      void hookArrived.promise.then(() => response.writeHead(404).end('{}'));
    } else return answerAtOnce?.(request, response) ?? false;
    return true;
  };
  await expect(newController().start(NEVER)).rejects.toThrow(DisplacedError);
  expect(effects).toEqual(['end hook', 'stop']);
});
