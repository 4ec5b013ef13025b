import { create } from '@bufbuild/protobuf';
import { describe, expect, it } from 'vitest';

import { ContainerSpecSchema } from '../../../api/index.js';
import { aborted, Code, errorText, NEVER, SILENT_LOGGER, sleep, SwarmError } from '../../../base/index.js';
import type { DockerClient, EngineRequest } from '../../../platform/docker-client/index.js';
import { SimClock } from '../../../sim/clock.js';
import { Engine } from '../engine/engine.js';
import { pullImage, registryDigest } from './image-puller.js';

/** What the engine reports of a pull, one message in every ten seconds. Undefined is silence, and 'done' the end. */
type Script = (step: number) => object | 'done' | undefined;

const downloading = (current: number): object => ({ id: 'a', status: 'Downloading', progressDetail: { current } });

/** An engine on virtual time, whose pulls follow the script of their image. */
class World {
  readonly clock = new SimClock();
  readonly engine: Engine;
  readonly signals: AbortSignal[] = [];
  readonly logins: string[] = [];
  hasLocalCopy = false;

  constructor(scripts: Readonly<Record<string, Script>>) {
    const client = {
      json: async ({ headers }: EngineRequest) => {
        this.logins.push(...Object.values(headers ?? {}));
        if (!this.hasLocalCopy) throw new SwarmError(Code.NOT_FOUND, 'No such image');
        return { Id: 'sha256:1' };
      },
      stream: ({ query, headers }: EngineRequest, signal: AbortSignal) => {
        this.logins.push(...Object.values(headers ?? {}));
        return this.#report(scripts[String(query?.['tag'])] as Script, signal);
      },
    };
    this.engine = new Engine(client as unknown as DockerClient, '/run', false, this.clock, SILENT_LOGGER);
  }

  /** Resolves with the seconds that the pull took, and its error. */
  async pull(tag: string, registryAuth = '', version = ''): Promise<string> {
    const startMs = this.clock.monotonicMs();
    const container = create(ContainerSpecSchema, { image: `web:${tag}`, pullOptions: { registryAuth } });
    const outcome = await pullImage(this.engine, container, NEVER, version).then(() => 'pulled', errorText);
    return `${(this.clock.monotonicMs() - startMs) / 1_000} ${outcome}`;
  }

  async after<T>(seconds: number, work: Promise<T>): Promise<T> {
    await this.clock.advance(seconds * 1_000);
    return await work;
  }

  async *#report(script: Script, signal: AbortSignal): AsyncGenerator<Uint8Array> {
    this.signals.push(signal);
    for (let step = 0; ; step++) {
      const message = script(step);
      if (message === 'done') return;
      if (message !== undefined) yield Buffer.from(`${JSON.stringify(message)}\n`);
      await sleep(this.clock, 10_000, signal);
    }
  }
}

describe('a pull', () => {
  it.each<[string, boolean, Script, RegExp]>([
    ['without an answer ends soon if the node has the image', true, () => undefined, /^60 it made no progress/],
    ['without an answer ends later otherwise', false, () => undefined, /^300 it made no progress/],
    ['that repeats its last report ends', true, (step) => downloading(Math.min(step, 10)), /^400 it made no progress/],
    ['that is slow goes on', true, (step) => (step < 90 ? downloading(step) : 'done'), /^900 pulled/],
  ])('%s', async (_, hasLocalCopy, script, outcome) => {
    const world = new World({ 1: script });
    world.hasLocalCopy = hasLocalCopy;
    expect(await world.after(1_000, world.pull('1'))).toMatch(outcome);
    await Promise.all(world.signals.map(aborted));
  });

  it.each([
    ['https://index.docker.io/v1/', true],
    ['registry-1.docker.io', true],
    ['', true],
    ['a.org', false],
  ])('from Docker Hub with a login for "%s" sends it: %s', async (serveraddress, isSent) => {
    const world = new World({ 1: () => 'done' });
    const auth = btoa(JSON.stringify({ username: 'ci', password: 'sesame', serveraddress }));
    await world.after(1, world.pull('1', auth));
    await registryDigest(world.engine, 'web:1', auth, NEVER).catch(errorText);
    expect(world.logins).toEqual(isSent ? [auth, auth] : []);
  });

  it('waits for its turn while another one advances', async () => {
    const world = new World({
      large: (step) => (step < 90 ? downloading(step) : 'done'),
      queued: (step) => (step < 91 ? { id: 'b', status: 'Waiting', progressDetail: {} } : 'done'),
    });
    const pulls = Promise.all([world.pull('large'), world.pull('queued')]);
    expect(await world.after(1_000, pulls)).toEqual(['900 pulled', '910 pulled']);
  });
});

describe('a task that restarts every second', () => {
  async function restarts(error: string, registryAuth: string): Promise<World> {
    const world = new World({ 1: () => ({ error }) });
    for (let second = 0; second < 120; second++)
      expect(await world.after(1, world.pull('1', registryAuth))).toBe(`0 ${error}`);
    return world;
  }

  it('asks less and less often with a refused login, but at once with a new one or a new version', async () => {
    const world = await restarts('unauthorized: authentication required', 'old');
    expect(world.signals).toHaveLength(5);
    await world.after(1, Promise.all([world.pull('1', 'new'), world.pull('1', 'old', 'next')]));
    expect(world.signals).toHaveLength(7);
  });

  it.each([
    ['without a login', 'unauthorized: authentication required', ''],
    ['for an image that is not there yet', 'manifest unknown', 'right'],
  ])('asks each time %s', async (_, error, registryAuth) => {
    expect((await restarts(error, registryAuth)).signals).toHaveLength(120);
  });
});
