import { fileURLToPath } from 'node:url';

import { beforeAll, expect, it } from 'vitest';

import { normalizeJson } from '../../support/differential/differential.js';
import { runCommand } from '../../support/engines/docker-cli.js';
import type { Dockerd } from '../../support/engines/dockerd.js';
import { useLab } from '../../support/lab/lab.js';
import type { NetworkNamespace, TestNetwork } from '../../support/lab/network.js';
import { requires } from '../../support/runner/requirements.js';
import type { Swarmd } from '../../support/lab/swarmd.js';

/** Debian's Python, which always finds Debian's SDK. */
const PYTHON = '/usr/bin/python3';
const SDK = fileURLToPath(new URL('../../support/engine-api/sdk.py', import.meta.url));

/** An engine for the SDK. */
interface Side {
  readonly engine: Dockerd | Swarmd;
  readonly address: string;
  /** Socket of one of our engines that joins the swarm. */
  readonly joiner: string;
}

requires({ root: true, dockerd: true, netns: true, pythonSdk: true })('the Docker SDK for Python', () => {
  const lab = useLab();
  let sides: readonly Side[];

  beforeAll(async () => {
    const network = await lab.network();
    sides = await Promise.all([
      side(network, async ({ name }) => lab.dockerd('manager', { netns: name })),
      side(network, async ({ name }) => {
        const swarmd = lab.swarmd('manager', { netns: name });
        await swarmd.start();
        return swarmd;
      }),
    ]);
  });

  async function side(network: TestNetwork, start: (at: NetworkNamespace) => Promise<Side['engine']>): Promise<Side> {
    const place = await network.namespace();
    const joiner = lab.swarmd('worker', { netns: (await network.namespace()).name });
    const [engine] = await Promise.all([start(place), joiner.start()]);
    return { engine, address: place.address, joiner: joiner.socketPath };
  }

  /** Runs a part of the SDK tests. Returns names and results. */
  async function seen(
    { engine, address }: Side,
    part: string,
    argument = '',
  ): Promise<readonly (readonly [string, unknown])[]> {
    const { code, stdout, stderr } = await runCommand(PYTHON, [SDK, engine.socketPath, part, argument], {
      timeoutMs: 120_000,
    });
    if (code !== 0) throw new Error(`${engine.program.name}, ${part}: exit code ${code}\n${stderr}${stdout}`);
    return JSON.parse(stdout.replaceAll(address, '<address>'));
  }

  async function expectSame(part: string, argument: (side: Side) => string = () => ''): Promise<void> {
    const [stock, ours] = await Promise.all(sides.map((each) => seen(each, part, argument(each))));
    expect(normalizeJson(ours)).toEqual(normalizeJson(stock));
  }

  it('begins a swarm and changes its settings', () => expectSame('begin', ({ address }) => address));

  it('joins, drains and removes a node', () => expectSame('nodes', ({ joiner }) => joiner));

  it('makes secrets, configs and networks, and a service that uses them', () => expectSame('objects'));

  it('reads the networks of a service where it wrote them', () => expectSame('networks'));

  it('runs, updates and scales a service, and reads its output', () => expectSame('services'));

  it('unlocks a manager, and leaves', async () => {
    const keys = new Map<Side, string>();
    for (const each of sides) {
      const [[, key] = []] = await seen(each, 'lock');
      keys.set(each, String(key));
      await each.engine.stop();
      await each.engine.start();
    }
    await expectSame('unlock', (each) => keys.get(each) ?? '');
  });
});
