import { describe, expect, it } from 'vitest';

import { chooseSnapshot, parseSnapshots, snapshotsOf, withDumpOfOthers, type SnapshotSelector } from './snapshots.js';

const ALL = parseSnapshots(
  JSON.stringify(
    [
      ['first', 'shop', 'files', 'shop_files'],
      ['restored', 'shop', 'files', 'shop_files2'],
      ['renamed', 'store', 'files', 'shop_files2'],
      ['other', 'shop', 'dumps', 'shop_dumps'],
      ['foreign', 'shop', 'files'],
    ].map(([id, hostname, key, volume], at) => ({
      id,
      time: `2026-01-0${at + 1}T00:00:00Z`,
      hostname,
      paths: [`/data/${key}`],
      tags: volume && ['unfinished', `volume:${volume}`],
    })),
  ),
);

it.each([
  ['shop_files', undefined, ['first', 'restored']],
  ['shop_files2', undefined, ['first', 'restored', 'renamed']],
  ['shop_files3', { host: 'store', path: '/data/files' }, ['renamed']],
  ['files', undefined, []],
])('finds the snapshots of %s through new names of volume and stack', (volume, series, ids) => {
  expect(snapshotsOf(ALL, volume, series).map(({ id }) => id)).toEqual(ids);
});

it('never chooses an unfinished snapshot by itself', () => {
  expect(() => chooseSnapshot(ALL, { volume: 'shop_files', series: undefined, lineage: [] })).toThrow(
    'only unfinished snapshots',
  );
});

it('takes no part of a list for the whole', () => {
  expect(() => parseSnapshots('[{"id":')).toThrow('is incomplete');
});

it.each<[Partial<SnapshotSelector>, string]>([
  [{ method: 'dump' }, 'd1'],
  [{ id: 'd1' }, 'd1'],
  [{ id: 'f1' }, 'd1'],
  [{ id: 'd0' }, 'd0'],
  [{}, 'f2'],
])('takes for %j the dump of a volume that the service has left only if a dump is asked for', (given, id) => {
  const all = parseSnapshots(
    JSON.stringify(
      ['d0 pg', 'f1 left', 'd1 left', 'f2 pg', 'd3 other'].map((text, at) => {
        const [own = '', key] = text.split(' ');
        const tags = ['complete', `volume:shop_${key}`, `run:${own[1]}`, ...(own[0] === 'd' ? ['dump:postgres'] : [])];
        return { id: own, time: `2026-01-0${at + 1}T00:00:00Z`, hostname: 'shop', paths: [`/data/${key}`], tags };
      }),
    ),
  );
  const selector = { volume: 'shop_pg', series: { host: 'shop', path: '/data/pg' }, lineage: [], ...given };
  expect(chooseSnapshot(all, withDumpOfOthers(all, selector, ['shop_left'])).snapshot.id).toBe(id);
});

describe('in a repository of several swarms', () => {
  const hosts = ['shop', 'shop@prod', 'shop@drill', 'shop@prod', 'shop@stage', 'copy@prod'];
  const all = parseSnapshots(
    JSON.stringify(
      hosts.map((hostname, at) => ({
        id: `${at}f`,
        time: `2026-01-0${at + 1}T00:00:00Z`,
        hostname,
        paths: ['/data/pg'],
        tags: ['complete', `volume:${hostname.slice(0, 4)}_pg`],
      })),
    ),
  );
  const chosen = (selector: Partial<SnapshotSelector>, from = all): string => {
    const { snapshot, isForeign } = chooseSnapshot(from, {
      volume: 'shop_pg',
      series: undefined,
      lineage: ['prod'],
      ...selector,
    });
    return snapshot.id + (isForeign ? ' foreign' : '');
  };

  it.each<[string, Partial<SnapshotSelector>, string]>([
    ["production takes its own, not staging's later one", {}, '3f'],
    ['a restored swarm continues the series', { lineage: ['prod', 'new'] }, '3f'],
    ['a rehearsal prefers its own to what production took since', { lineage: ['prod', 'drill'] }, '2f'],
    ['one that names no swarm serves if there is no other', { lineage: ['other'] }, '0f'],
    ['another swarm is taken by name', { from: 'shop@st' }, '4f foreign'],
    ['another stack is taken by name', { from: 'copy' }, '5f foreign'],
    ['any is taken by its id', { id: '4' }, '4f foreign'],
  ])('%s', (_what, selector, wanted) => {
    expect(chosen(selector)).toBe(wanted);
  });

  it('takes none of a stack whose name and key only read like the volume', () => {
    const [series, alike] = [
      { host: 'shop_a', path: '/data/b' },
      { ...all[1]!, path: '/data/a_b', volume: 'mine' },
    ];
    expect(() => chosen({ volume: 'shop_a_b', series }, [alike])).toThrow('add --from shop@prod');
  });

  it('names the others in place of taking one', () => {
    expect(() => chosen({ lineage: ['other'] }, all.slice(1))).toThrow('add --from shop@prod (last at 2026-01-04');
    expect(() => chosen({ from: 'shop' })).toThrow('several swarms');
    expect(() => chosen({ from: 'blog' })).toThrow(/^(?!.*--from shop@prod).*it has no snapshot/);
  });
});
