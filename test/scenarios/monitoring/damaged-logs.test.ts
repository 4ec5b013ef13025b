import { describe, expect, it } from 'vitest';

import { canceled } from '../../../src/base/index.js';
import { missingNumbers } from '../../support/monitoring/numbered-lines.js';
import { DockerClient } from '../harness/docker-client.js';
import { begin, textsOf } from './logging-swarm.js';
import { operated } from '../harness/operated-swarm.js';
import type { Driver } from './printed-log.js';

/** `shop_web` prints numbered lines. */
async function counting(options: Parameters<typeof begin>[0]) {
  const swarm = await begin(options);
  const { cluster, worker, run, ok } = swarm;
  const web = swarm.log('web');
  let last = 0;
  const count = async (lines: number, periodMs = 200): Promise<void> => {
    for (let left = lines; left > 0; left--) {
      web.print(`web ${++last}`);
      await cluster.step(periodMs);
    }
  };
  const skip = (lines: number): void => void (last += lines);
  const search = () => run('stack logs shop --timestamps');
  const missing = async () => missingNumbers(await search(), 'web', last);
  const missingAfterRemoval = async () => {
    await ok('stack rm shop');
    await cluster.step(10_000);
    return missing();
  };
  const withoutSwarmd = async (outage: () => Promise<void>): Promise<void> => {
    cluster.crash(worker, 'process');
    await outage();
    cluster.start(worker);
  };
  const printed = () => Array.from({ length: last }, (_, at) => `web ${at + 1}`).join(' ');
  await count(10);
  return { ...swarm, web, count, skip, search, missing, missingAfterRemoval, withoutSwarmd, printed };
}

type Swarm = Awaited<ReturnType<typeof counting>>;

/** Each returns the numbers of the lines that it has destroyed. */
const DAMAGES: Readonly<Record<string, (swarm: Swarm) => Promise<readonly number[]>>> = {
  'is emptied twice': async ({ web, count }) => {
    web.truncate();
    await count(2, 1);
    web.truncate();
    return [11, 12];
  },
  'is torn by a full disk': async ({ web, skip }) => {
    web.tear();
    skip(3);
    return [11, 12, 13];
  },
  'is torn, and rotated later': async ({ web, count, skip }) => {
    web.tear();
    skip(1);
    await count(30);
    web.startNextFile();
    return [11];
  },
  'is emptied, and the clock is set back': async ({ cluster, web, count }) => {
    await cluster.step(100_000);
    web.truncate();
    await count(30, 1_000);
    cluster.clock.jump(-60_000);
    await count(30, 1_000);
    return [];
  },
  'is rotated': async ({ web }) => {
    web.startNextFile();
    return [];
  },
};

describe.each<Driver>(['json-file', 'local'])('with %s', (driver) => {
  it.each(Object.keys(DAMAGES))('each line is stored once, or lies in a named gap, if the log %s', async (name) => {
    const swarm = await counting({ driver });
    const destroyed = await DAMAGES[name]?.(swarm);
    await swarm.count(250);
    await swarm.missing();
    await swarm.withoutSwarmd(() => swarm.count(5));
    await swarm.count(50);
    expect(await swarm.missingAfterRemoval()).toEqual(destroyed);
  });

  it('the node stores the lines of an emptied log before it is emptied again, and a follower gets them', async () => {
    const { web, count, start, cluster, printed, missingAfterRemoval } = await counting({ driver });
    const follower = start('stack logs shop --follow');
    await cluster.step(2_000);
    for (let night = 0; night < 2; night++) {
      web.truncate();
      await count(20, 2_000);
      await cluster.step(15_000);
    }
    follower.interrupt();
    expect(textsOf((await cluster.wait(follower.ended)).out)).toBe(printed());
    expect(await missingAfterRemoval()).toEqual([]);
  });

  it('damage that the engine skips after its own restart hides no lines from while swarmd was away', async () => {
    const { web, count, skip, search, withoutSwarmd, missingAfterRemoval } = await counting({ driver });
    await search();
    await withoutSwarmd(async () => {
      web.tear();
      skip(1);
      await count(5);
      web.restartEngine();
    });
    await count(50);
    expect((await missingAfterRemoval()).filter((number) => number <= 16)).toEqual([11]);
  });

  it('the last lines of an emptied log are found', async () => {
    const { web, count, ok } = await counting({ driver });
    web.truncate();
    await count(5);
    expect((await ok('service logs shop_web --tail 2')).out).toBe('web 14 web 15');
  });
});

it('a follower gets the lines after a torn one, and the engine is asked about a quiet log rarely, or not at all', async () => {
  const { web, count, start, cluster, printed } = await counting({});
  const follower = start('service logs shop_web --follow');
  await cluster.step(2_000);
  web.tear();
  await count(50);
  await cluster.step(120_000);
  follower.interrupt();
  expect(textsOf((await cluster.wait(follower.ended)).out)).toBe(printed());
  web.requests.length = 0;
  await cluster.step(600_000);
  expect(web.requests).toEqual([]);
  web.isFileVisible = false;
  await cluster.step(600_000);
  expect(web.requests.length).toBeGreaterThan(0);
  expect(web.requests.length).toBeLessThan(10);
});

it('a log that cannot be read is a finding and a gap, until the advised restart stores its lines', async () => {
  const { cluster, web, count, search, missing, ok } = await counting({ driver: 'local' });
  const { findings } = operated(cluster);
  web.tear();
  await count(40, 1_000);
  expect(await findings()).toMatchObject([{ code: 'container-log-unreadable', subject: 'shop_web' }]);
  expect((await search()).err).toContain('until the container stops');
  expect(await missing()).toHaveLength(40);
  await ok('service restart shop_web');
  await cluster.step(30_000);
  expect(await findings()).toEqual([]);
  expect(await missing()).toEqual([]);
});

it('a search ends although one container never answers, and outlasts a change of the labels', async () => {
  const { cluster, web, count, create, log, print, run } = await counting({ driver: 'local' });
  await create('stuck', '--constraint node.role==worker');
  await print('db', 'other');
  log('stuck').hangs = true;
  web.tear();
  await count(1, 0);
  // The node would report the unreadable log during these searches.
  for (let searches = 0; searches < 2; searches++) {
    const { code, out, err } = await run('stack logs shop');
    expect([code, textsOf(out)], err).toEqual([0, expect.stringMatching(/web 10 other$/)]);
    expect(err).toContain('cannot read a container of shop_stuck: the engine sent no line for 20 s');
  }
  expect((await operated(cluster).after(30)).join()).toContain('shop_web');
});

it('a log in the journal is stored without being followed', async () => {
  const { web, count, missingAfterRemoval } = await counting({ driver: 'journald' });
  await count(100, 1_000);
  expect(web.requests.filter(({ follow }) => follow)).toEqual([]);
  expect(web.requests.length).toBeLessThan(40);
  expect(await missingAfterRemoval()).toEqual([]);
});

it.each(['all', '2'])('followers with the tail %s get each line once through a change of leader', async (tail) => {
  const { cluster, count, start, printed } = await counting({ managers: 3 });
  const leader = cluster.leader ?? expect.unreachable();
  const survivor = cluster.serving.find((machine) => machine !== leader) ?? expect.unreachable();
  const swarmctl = start(`service logs shop_web --follow --tail ${tail}`, survivor);
  const leaving = new AbortController();
  const docker = Array.fromAsync(DockerClient.of(survivor)?.followLogs('shop_web', { tail }, leaving.signal) ?? []);
  await cluster.step(2_000);
  await count(3);
  cluster.crash(leader, 'machine');
  await count(60, 1_000);
  swarmctl.interrupt();
  leaving.abort(canceled('docker'));
  const expected = printed().slice(tail === 'all' ? 0 : printed().indexOf('web 9'));
  const { out, err } = await cluster.wait(swarmctl.ended);
  expect([textsOf(out), err]).toEqual([expected, '']);
  const frames = Buffer.concat(await cluster.wait(docker)).toString();
  expect(frames.match(/web \d+|Error.*/g)?.join(' ')).toBe(expected);
});
