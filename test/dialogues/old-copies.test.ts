import { afterEach, beforeEach, describe, expect, it } from 'vitest';

import { Data } from '../../src/api/index.js';
import { HOUR_MS, NEVER, orAborted, sleep } from '../../src/base/index.js';
import { asideName, oldCopyLabels } from '../../src/features/data/model/index.js';
import { createClient } from '../../src/rpc/index.js';
import { ServiceDialogue } from './dialogue.test-helper.js';

const ASIDE = 'shop-web-1.swarmkit-old-19991230-000000';
const PRUNE_NAMED = 'data prune pg --yes';

let dialogue: ServiceDialogue;

const volumesOn = (node: string) => dialogue.world.host(node).executor.localVolumes;
const namesOn = (node: string) => [...volumesOn(node).volumes.keys()];
const writeOn = (node: string) => volumesOn(node).volumes.get('pg')?.files.push('newer row');
const put = (node: string, name: string, labels = {}) =>
  volumesOn(node).volumes.set(name, { labels, files: ['file'], mounts: [] });

async function run(...commands: readonly string[]): Promise<void> {
  for (const command of commands) expect(await dialogue.answer(command)).not.toContain('swarmctl:');
}

/** The request of a client that has seen this warning, or none. */
function prune(volume: string, nodeId: string, acceptedWarning = ''): Promise<unknown> {
  const { world } = dialogue;
  const request = { volume, nodeId, acceptedWarning };
  return world.wait(createClient(Data, world.channel()).pruneData(request, { signal: NEVER }));
}

// The volume pg has moved from w1 to w2.
beforeEach(async () => {
  dialogue = new ServiceDialogue();
  await dialogue.start();
  await run(
    'nodes w1',
    'service create --name db --image db:1 --volume pg:/pg --label com.swarmkit.data=stay',
    'advance 5s',
    'nodes w2',
    'data move pg --to w2',
    'advance 180s',
  );
});

afterEach(() => dialogue.stop());

describe('data ls', () => {
  it('shows old copies with their node, size and age', async () => {
    put('w2', ASIDE, oldCopyLabels('the log of the container shop-web-1', 'shop'));
    const said = await dialogue.answer('data ls');
    expect(said).toMatch(/pg +w1 +95.37 MiB +3 minutes ago +outdated, moved to w2/);
    expect(said).toMatch(/swarmkit-old-\S+ +w2 +95.37 MiB +\d+ years ago +the log of the container shop-web-1/);
    expect(await dialogue.answer('data ls --old -q')).toBe(`pg\n${ASIDE}\n`);
    expect(JSON.parse(await dialogue.answer('data ls --old --json'))).toMatchObject([
      { hostname: 'w1' },
      { stack: 'shop' },
    ]);
  });

  it('lists them with their volume in its JSON, and keeps them out of its names', async () => {
    expect(JSON.parse(await dialogue.answer('data ls --json'))).toMatchObject([
      {
        name: 'pg',
        hostname: 'w2',
        copies: [{ standing: 'COPY_STANDING_CURRENT' }, { hostname: 'w1', standing: 'COPY_STANDING_CONTAINED' }],
      },
    ]);
    expect(await dialogue.answer('data ls -q')).toBe('pg\n');
  });

  it('does not wait for an earlier node that hangs, and says so', async () => {
    volumesOn('w1').list = (signal) => orAborted(new Promise(() => undefined), signal);
    expect(await dialogue.answer('data ls')).toContain('old copies on w1 cannot be listed: it has not answered');
  });
});

describe('data prune', () => {
  it('asks, and then deletes the old copies on all nodes and nothing else', async () => {
    put('w2', ASIDE, oldCopyLabels('a log', 'shop'));
    put('w1', 'notes');
    expect(await dialogue.answer('data prune')).toMatch(/delete pg on w1 \(outdated.*confirm with --yes/s);
    expect(namesOn('w1')).toEqual(['pg', 'notes']);
    await run('data prune --node w2 --yes');
    expect(namesOn('w2')).toEqual(['pg', ASIDE]);
    await run(`data prune ${ASIDE} --yes`);
    expect([namesOn('w1'), namesOn('w2')]).toEqual([['pg', 'notes'], ['pg']]);
    expect(await dialogue.answer('data prune --yes')).toContain('deleted pg on w1');
    expect([namesOn('w1'), namesOn('w2')]).toEqual([['notes'], ['pg']]);
    expect(await dialogue.answer('data prune')).toBe('found no old copies\n');
  });

  it.each<[string, () => unknown]>([
    ['something outside the swarm has written to it', () => writeOn('w1')],
    [
      'it has the files that a move has left, perhaps changed since',
      () => Object.assign(volumesOn('w1').volumes.get('pg')?.stamp ?? {}, { fingerprint: undefined }),
    ],
    ['it may be the last copy, because w2 may not have', () => volumesOn('w2').volumes.delete('pg')],
    ['it may be the last copy, because w2 may not have', () => put('w2', 'pg') && dialogue.answer('data ls')],
    [
      'it may be the last copy',
      async () => {
        await run('service rm db', 'advance 10s', 'data forget pg');
        volumesOn('w2').volumes.delete('pg');
      },
    ],
  ])('deletes a copy only by its name if %s', async (warning, prepare) => {
    await prepare();
    expect(await dialogue.answer('data prune --yes')).toContain(`keep pg on w1: ${warning}`);
    await expect(prune('pg', 'w1')).rejects.toThrow(warning);
    expect(namesOn('w1')).toEqual(['pg']);
    expect(await dialogue.answer(PRUNE_NAMED)).toContain(`although ${warning}`);
    expect(namesOn('w1')).toEqual([]);
  });

  it('warns of no loss with a copy that is contained in the current one', async () => {
    expect(await dialogue.answer('data prune --yes')).not.toContain('warning');
  });

  it('spares files that were set aside however old they are, until the user names them', async () => {
    const old = asideName('web', dialogue.world.clock.nowMs() - 9_000 * HOUR_MS);
    put('w2', old, oldCopyLabels('a log', ''));
    expect(await dialogue.answer('data prune --node w2 --yes')).toContain(`keep ${old} on w2: it has a log`);
    expect(await dialogue.answer(`data prune ${old} --yes`)).toMatch(/warning: .* has a log.*deleted web/s);
    expect(namesOn('w2')).toEqual(['pg']);
  });

  it('lists files that were set aside again when no service mounts them any more', async () => {
    put('w2', ASIDE, oldCopyLabels('a log', ''));
    await run(
      `data assign ${ASIDE} --node w2 --yes`,
      `service create --name reader --image a --volume ${ASIDE}:/old --label com.swarmkit.data=stay`,
      'advance 5s',
    );
    expect(await dialogue.answer('data ls --old -q')).toBe('pg\n');
    await run('service rm reader', 'advance 10s');
    expect(await dialogue.answer('data prune --node w2 --yes')).toContain('a service has mounted it');
    await run(`data prune ${ASIDE} --yes`);
    expect([namesOn('w2'), await dialogue.answer('data ls -q')]).toEqual([['pg'], 'pg\n']);
  });

  it.each(['data ls', 'data prune --yes'])('makes the nodes do linear work for %s', async (command) => {
    const volumes = volumesOn('w2');
    const [list, measure] = [volumes.list.bind(volumes), volumes.measure.bind(volumes)];
    let looks = 0;
    volumes.list = async (...args) => {
      const listed = await list(...args);
      looks += 1 + listed.length;
      return listed;
    };
    volumes.measure = (...args) => (looks++, measure(...args));
    const looksWith = async (count: number): Promise<number> => {
      for (let at = 0; at < count; at++) put('w2', `c${at}-${ASIDE}`, oldCopyLabels('a log', ''));
      looks = 0;
      await run(command);
      return looks;
    };
    const few = await looksWith(10);
    expect(await looksWith(50)).toBeLessThanOrEqual(5 * few);
  });

  it('keeps a copy that has become the last one since the user accepted another warning', async () => {
    const accepted = 'something outside the swarm has written to it';
    writeOn('w1');
    expect(await dialogue.answer('data prune --yes')).toContain(`keep pg on w1: ${accepted}`);
    volumesOn('w2').volumes.delete('pg');
    await expect(prune('pg', 'w1', accepted)).rejects.toThrow('it may be the last copy');
    expect(namesOn('w1')).toEqual(['pg']);
  });

  it('takes a name for no proof that the swarm has set a volume aside', async () => {
    put('w1', ASIDE);
    expect(await dialogue.answer('data prune --yes')).toContain(`swarmctl data prune ${ASIDE} --node w1`);
    expect(namesOn('w1')).toEqual([ASIDE]);
    await run(`data prune ${ASIDE} --node w1 --yes`);
    expect(namesOn('w1')).toEqual([]);
  });

  it.each<[string, () => unknown]>([
    [
      'container dump mounts it',
      () => volumesOn('w1').addUser('dump', { volumes: ['pg'], isTask: false, isRunning: () => false }),
    ],
    [
      "it is the host's folder /srv/pg",
      () => Object.assign(volumesOn('w1').volumes.get('pg') ?? {}, { device: '/srv/pg' }),
    ],
    [
      'service reader mounts it',
      () =>
        run(
          'service rm db',
          'advance 10s',
          'data forget pg',
          'service create --name reader --image a --volume pg:/pg --replicas 0',
        ),
    ],
    [
      'the swarm does not know which node has the current pg',
      async () => {
        Object.assign(volumesOn('w2').volumes.get('pg')?.stamp ?? {}, { movedTo: 'w1' });
        await dialogue.answer('data ls');
      },
    ],
  ])('keeps even a named copy if %s', async (reason, prepare) => {
    await prepare();
    expect(await dialogue.answer(PRUNE_NAMED)).toContain(`keep pg on w1: ${reason}`);
    await expect(prune('pg', 'w1')).rejects.toThrow(reason);
    expect([namesOn('w1'), namesOn('w2')]).toEqual([['pg'], ['pg']]);
  });

  it('deletes a copy as soon as the container that has kept it is gone', async () => {
    volumesOn('w1').addUser('dump', { volumes: ['pg'], isTask: false, isRunning: () => false });
    const measure = volumesOn('w1').measure.bind(volumesOn('w1'));
    volumesOn('w1').measure = (name, signal) =>
      sleep(dialogue.world.clock, 10_000, signal).then(() => measure(name, signal));
    expect(await dialogue.answer('data prune --yes')).toContain('container dump mounts it');
    volumesOn('w1').users.delete('dump');
    expect(await dialogue.answer('data prune --yes')).toContain('deleted pg on w1');
  });

  it('keeps the copies of a volume while that is being moved', async () => {
    await run('nodes w3');
    volumesOn('w3').disk = 'stuck';
    const { world } = dialogue;
    const move = createClient(Data, world.channel()).moveData({ volumes: ['pg'], nodeId: 'w3' }, { signal: NEVER });
    const steps = move[Symbol.asyncIterator]();
    await world.wait(steps.next());
    await world.pass(5_000);
    expect(await dialogue.answer(PRUNE_NAMED)).toContain('keep pg on w1: volume pg is being moved');
    await world.wait(Promise.resolve(steps.return?.()));
  });

  it('never deletes the current volume, even if it looks like an old copy', async () => {
    await run('service rm db', 'advance 10s');
    Object.assign(volumesOn('w2').volumes.get('pg')?.labels ?? {}, oldCopyLabels('a log', ''));
    expect(await dialogue.answer('data prune pg --node w2 --yes')).toContain('found no old copy pg on w2');
    await expect(prune('pg', 'w2')).rejects.toThrow('it is not an old copy');
    expect(namesOn('w2')).toEqual(['pg']);
  });

  it("does not take somebody's new volume on an earlier node for the copy", async () => {
    put('w1', 'pg');
    expect(await dialogue.answer(PRUNE_NAMED)).toContain('found no old copy pg');
    await expect(prune('pg', 'w1')).rejects.toThrow('it is not an old copy');
  });
});

it('cancels a move when its timeout has passed, and says where the data are', async () => {
  await run('nodes w3');
  volumesOn('w3').disk = 'stuck';
  await run('data move pg --to w3 --timeout 1s &');
  expect(await dialogue.answer('advance 2s')).toContain('the move is cancelled; pg stays on w2');
});

it('says that a service cannot run on the node to which its volume is assigned', async () => {
  await run('service update db --constraint-add node.hostname==w2 --detach', 'advance 10s');
  expect(await dialogue.answer('data assign pg --node w1')).toContain('Tasks will wait, because service db cannot run');
});

describe('a move back', () => {
  it("lists the host's folder that the volume was bound to", async () => {
    const copy = volumesOn('w1').volumes.get('pg');
    Object.assign(copy ?? {}, { device: '/srv/pg' });
    await run('data move pg --to w1 --replace');
    expect(await dialogue.answer('data ls --old')).toMatch(/\/srv\/pg +w1 .* before they moved into volume pg/);
    expect(await dialogue.answer('data prune --yes')).toContain("keep /srv/pg on w1: it is the host's folder");
  });

  const asides = () => [...volumesOn('w1').volumes].flatMap(([name, { files }]) => (name === 'pg' ? [] : [files]));

  it('deletes the copy that it has left, if that is unchanged', async () => {
    expect(await dialogue.answer('data move pg --to w1 --replace')).not.toContain('are kept');
    expect(asides()).toEqual([]);
  });

  it('sets a changed copy aside, where data prune finds it', async () => {
    writeOn('w1');
    expect(await dialogue.answer('data move pg --to w1 --replace')).toContain('kept in volume pg.swarmkit-old-');
    expect(asides()).toEqual([expect.arrayContaining(['newer row'])]);
    expect(await dialogue.answer('data prune --yes')).toContain('the files of pg that a move has replaced');
    expect(asides()).toHaveLength(1);
    await run(`data prune ${namesOn('w1').find((name) => name !== 'pg')} --yes`);
    expect(asides()).toEqual([]);
  });

  it('sets a copy aside that was given up without a move, and so has rows that no other has', async () => {
    await run('data assign pg --node w1 --yes', 'advance 10s', 'data assign pg --node w2 --yes', 'advance 10s');
    await run('data move pg --to w1 --replace');
    expect(asides()).toHaveLength(1);
  });
});
