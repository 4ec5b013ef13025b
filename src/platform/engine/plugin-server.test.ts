import { linkSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { removeDeadPlugins, servePlugin } from './plugin-server.js';

it('removes our dead sockets, and leaves live ones and those of other plugins', async () => {
  const directory = mkdtempSync(`${tmpdir()}/plugins-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const ended = await servePlugin('ended', {}, directory);
  for (const name of ['swarmkit-ts-overlay-0123456789ab', 'other'])
    linkSync(`${directory}/ended.sock`, `${directory}/${name}.sock`);
  await ended[Symbol.asyncDispose]();
  await using _live = await servePlugin('swarmkit-ts-overlay-ba9876543210', {}, directory);
  await removeDeadPlugins(directory);
  expect(readdirSync(directory).sort()).toEqual(['other.sock', 'swarmkit-ts-overlay-ba9876543210.sock']);
});
