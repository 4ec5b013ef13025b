import { mkdtempSync, rmSync } from 'node:fs';
import { request, type IncomingMessage } from 'node:http';
import { tmpdir } from 'node:os';
import { text } from 'node:stream/consumers';

import { expect, it, onTestFinished, vi } from 'vitest';

import { refusal, SILENT_LOGGER } from '../base/index.js';
import { runEngine } from './engine.js';
import { createLocalNode } from './local-node.js';
import type { DaemonSettings } from './settings.js';
import { createWorld } from './world.js';

/** Serves the Engine API in a temporary folder, for a node that starts as `startNode` does. */
async function serve(startNode: (socket: string) => Promise<void>) {
  const stateDir = mkdtempSync(`${tmpdir()}/engine-`);
  const socket = `${stateDir}/api.sock`;
  const settings = { stateDir, executor: 'process', label: [], csiPlugin: [] } as unknown as DaemonSettings;
  const world = await createWorld(settings, { log: SILENT_LOGGER });
  const stop = new AbortController();
  onTestFinished(async () => {
    stop.abort();
    await world.close();
    rmSync(stateDir, { recursive: true });
  });
  const current = { node: undefined };
  const node = createLocalNode(settings, `${stateDir}/control.sock`, world, current);
  const following = vi.spyOn(node, 'followAddressChanges');
  const start = { url: `unix://${socket}`, urlName: 'url', node, current, startNode: () => startNode(socket) };
  return { running: runEngine(settings, start, world, stop.signal), following };
}

it('leaves nothing running when the node cannot start', async () => {
  const { running, following } = await serve(() => Promise.reject(refusal('the state is damaged')));
  await expect(running).rejects.toThrow('the state is damaged');
  expect(following.mock.settledResults).toMatchObject([{ type: 'rejected' }]);
});

it('refuses the requests that have waited for a node that cannot start, and tells them why', async () => {
  const answer = Promise.withResolvers<IncomingMessage>();
  const { running } = await serve(async (socketPath) => {
    const options = { socketPath, method: 'POST', path: '/swarm/leave', headers: { Expect: '100-continue' } };
    const asking = request(options, answer.resolve).on('error', answer.reject);
    // The server says "continue" when it has taken the request.
    await new Promise((resolve) => asking.on('continue', resolve).end());
    throw refusal('the state is damaged');
  });
  await expect(running).rejects.toThrow();
  const response = await answer.promise;
  expect([response.statusCode, await text(response)]).toEqual([503, expect.stringContaining('the state is damaged')]);
});
