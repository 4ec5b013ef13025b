import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { createServer, type Server } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { SILENT_LOGGER } from '../../../base/index.js';
import type { EnginePlugin } from '../../../platform/docker-client/index.js';
import type { RpcNetwork } from '../../../rpc/index.js';
import { EnginePlugins } from './engine-plugins.js';
import { ManagedCsiPlugins } from './managed-csi-plugins.js';

const NEVER = new AbortController().signal;

let root: string;
let engine: Server;
let listed: readonly EnginePlugin[];
let status: number;
/** Whether the engine was asked for facts about itself. */
let isAsked: boolean;
let csi: ManagedCsiPlugins;
let managed: EnginePlugins;
/** Sockets that were opened, and those that were closed. */
let dialled: string[];
let ended: string[];

beforeEach(async () => {
  root = mkdtempSync(join(tmpdir(), 'swarmkit-managed-'));
  [listed, status, isAsked, dialled, ended] = [[], 200, false, [], []];
  engine = createServer((request, response) => {
    const isInfo = request.url?.endsWith('/info') === true;
    isAsked ||= isInfo;
    const body = isInfo ? { DockerRootDir: root } : listed;
    response.writeHead(status, { 'Api-Version': '1.41' }).end(JSON.stringify(body));
  });
  await new Promise<void>((resolve) => engine.listen(join(root, 'engine.sock'), resolve));
  managed = new EnginePlugins(`unix://${join(root, 'engine.sock')}`);
  const network = {
    dialSocket: (path: string) => {
      dialled.push(path);
      return { close: () => ended.push(path) };
    },
  } as unknown as RpcNetwork;
  csi = new ManagedCsiPlugins({ plugins: managed, network, log: SILENT_LOGGER });
});
afterEach(async () => {
  managed.close();
  engine.closeAllConnections();
  await new Promise((resolve) => engine.close(resolve));
  rmSync(root, { recursive: true, force: true });
});

const plugin = (
  id: string,
  name: string,
  types: readonly string[],
  rest: Partial<EnginePlugin> = {},
): EnginePlugin => ({
  Id: id,
  Name: name,
  Enabled: true,
  Config: { Interface: { Types: types, Socket: 'csi.sock' }, PropagatedMount: '/data/published' },
  ...rest,
});
const NODE = 'docker.csinode/1.0';
const CONTROLLER = 'docker.csicontroller/1.0';

describe('CSI plugins that an engine manages', () => {
  it('are found by name if they are enabled, and the tag "latest" may be omitted', async () => {
    listed = [
      plugin('a', 'nfs:latest', [NODE, CONTROLLER]),
      plugin('b', 'maker:v1', [CONTROLLER]),
      plugin('c', 'off:latest', [NODE], { Enabled: false }),
      plugin('d', 'logs:latest', ['docker.logdriver/1.0']),
    ];
    await csi.refresh(NEVER);
    expect(csi.names).toEqual(['nfs:latest']);
    expect(csi.find('nfs')).toBe(csi.find('nfs:latest'));
    expect(['nfs', 'maker:v1', 'maker', 'off', 'logs'].map((name) => csi.find(name)?.name)).toEqual([
      'nfs:latest',
      'maker:v1',
      undefined,
      undefined,
      undefined,
    ]);
    expect(dialled).toEqual(['/run/docker/plugins/a/csi.sock', '/run/docker/plugins/b/csi.sock']);
  });

  it('cost the engine only a list while none is enabled', async () => {
    listed = [plugin('c', 'off:latest', [NODE], { Enabled: false })];
    await csi.refresh(NEVER);
    expect(isAsked).toBe(false);
  });

  it('are kept while the engine lists them or fails to answer, and closed once they are gone', async () => {
    listed = [plugin('a', 'nfs:latest', [NODE])];
    await csi.refresh(NEVER);
    const first = csi.find('nfs');
    await csi.refresh(NEVER);
    status = 500;
    await csi.refresh(NEVER);
    expect(csi.find('nfs')).toBe(first);
    status = 200;
    listed = [plugin('b', 'nfs:latest', [NODE])];
    await csi.refresh(NEVER);
    expect(csi.find('nfs')).not.toBe(first);
    expect(ended).toEqual(['/run/docker/plugins/a/csi.sock']);
  });

  it('publish volumes at a path on the host, or fail with what their configuration lacks', async () => {
    listed = [
      plugin('a', 'nfs:latest', [NODE]),
      plugin('b', 'wide:latest', [NODE], { Config: { Interface: { Types: [NODE] }, PropagatedMount: '/data' } }),
      plugin('c', 'blind:latest', [NODE], { Config: { Interface: { Types: [NODE] }, PropagatedMount: '/mnt' } }),
    ];
    await csi.refresh(NEVER);
    expect(await csi.find('nfs')?.makePaths('v1')).toEqual({
      staged: '/data/staged/v1',
      published: '/data/published/v1',
      onHost: `${root}/plugins/a/propagated-mount/v1`,
    });
    expect(existsSync(`${root}/plugins/a/rootfs/data/staged/v1`)).toBe(true);
    await csi.find('nfs')?.removePaths('v1');
    expect(existsSync(`${root}/plugins/a/rootfs/data/staged/v1`)).toBe(false);
    expect(await csi.find('wide')?.makePaths('v1')).toMatchObject({
      onHost: `${root}/plugins/b/propagated-mount/published/v1`,
    });
    await expect(csi.find('blind')?.makePaths('v1')).rejects.toThrow(
      'csi plugin blind:latest: its propagatedMount must be /data/published or a directory above it',
    );
  });
});
