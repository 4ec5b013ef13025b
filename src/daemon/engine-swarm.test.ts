import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { makeDurableDirectory, SILENT_LOGGER } from '../base/index.js';
import { HttpServer, SystemClock } from '../platform/index.js';
import { SimDisk } from '../sim/index.js';
import { checkEngineSwarm } from './engine-swarm.js';

let directory: string;
let server: HttpServer;
let state: string;
let status: number;
let warnings: string[];
let containers: readonly object[];

beforeEach(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engine-swarm-'));
  status = 200;
  warnings = [];
  containers = [];
  const info = async ({ path }: { readonly path: string }) => ({
    status,
    body: JSON.stringify(path.includes('/containers/json') ? containers : { Swarm: { LocalNodeState: state } }),
  });
  server = await HttpServer.listen({ kind: 'unix', path: join(directory, 'engine.sock') }, { handle: info });
});

afterEach(async () => {
  await server.close();
  rmSync(directory, { recursive: true });
});

/** Checks the engine on behalf of a node with this disk. */
function check(disk: SimDisk, socket = 'engine.sock'): Promise<void> {
  const log = { ...SILENT_LOGGER, warn: (_fields: object, message: string) => void warnings.push(message) };
  const flags = { executor: 'docker', engineAddr: `unix://${directory}/${socket}` } as const;
  return checkEngineSwarm(
    flags,
    undefined,
    '/state',
    { disk, clock: new SystemClock(), log },
    new AbortController().signal,
  );
}

describe('an engine that is in a swarm itself', () => {
  it('is refused by a new node, with the remedies', async () => {
    state = 'active';
    await expect(check(new SimDisk())).rejects.toThrow(
      /is in a swarm itself: .*--import-docker.*swarm leave.*--engine-addr/,
    );
  });

  it('only causes a warning if the node already has state', async () => {
    state = 'active';
    const disk = new SimDisk();
    await makeDurableDirectory(disk, '/state/certificates', 0o700);
    await check(disk);
    expect(warnings).toEqual([expect.stringContaining('is in a swarm itself')]);
  });

  it('is not reported if the engine is in no swarm or unreachable', async () => {
    state = 'inactive';
    await check(new SimDisk());
    await check(new SimDisk(), 'nobody.sock');
    expect(warnings).toEqual([]);
  });
});

it("takes an engine's failure for no answer, but lets a node that has state start", async () => {
  [state, status] = ['active', 500];
  await expect(check(new SimDisk())).rejects.toMatchObject({ details: { status } });
  const disk = new SimDisk();
  await makeDurableDirectory(disk, '/state/certificates', 0o700);
  await expect(check(disk)).resolves.toBeUndefined();
});

it('refuses an engine with containers in macvlan copies of overlay networks, and names only those', async () => {
  const id = 'a'.repeat(25);
  state = 'inactive';
  containers = [
    { Id: 'task', HostConfig: { NetworkMode: `swarm-${id}` } },
    { Id: 'plain', HostConfig: { NetworkMode: 'bridge' }, NetworkSettings: { Networks: { [`swarm_${id}`]: {} } } },
    { Id: 'new', HostConfig: { NetworkMode: `overlay-${id}` }, NetworkSettings: { Networks: { 'swarm-proxy': {} } } },
  ];
  await expect(check(new SimDisk())).rejects.toThrow(/ rm --force task plain$/);
});
