import { expect, it } from 'vitest';
import { ComposeContainerSchema, ContainerDetailsSchema, create, type OwnFiles } from '../../../api/index.js';
import { discardedOf, discardLosses, largeFilesObstacle, leftBehindNotices, type LargeFiles } from './left-behind.js';

const GIB = 2 ** 30;

function takeoverContainers(
  id: string,
  ownFiles?: Partial<Omit<OwnFiles, '$typeName'>>,
  writtenDirectories: string[] = [],
) {
  const container = create(ComposeContainerSchema, { id, name: id });
  return { container, details: create(ContainerDetailsSchema, { ownFiles, writtenDirectories }) };
}

const ALL = [
  takeoverContainers('db', { filesBytes: GIB, logBytes: 3 * GIB, freeBytes: 5 * GIB }),
  takeoverContainers('web', { filesBytes: 2 * GIB, logBytes: GIB }, ['/srv/ledger']),
];

it('asks only about what is over 1 GiB', () => {
  expect(largeFilesObstacle(ALL, undefined)).toMatch(
    /^db has a log of 3 GiB, and web has 2 GiB of files .*--large-files keep/,
  );
  expect(largeFilesObstacle(ALL, 'keep')).toBeUndefined();
  expect(largeFilesObstacle([takeoverContainers('db', { filesBytes: GIB, logBytes: GIB })], undefined)).toBeUndefined();
});

it('discards only what is large, and only by choice', () => {
  expect(discardedOf(ALL, 'discard')).toEqual({ discardedFiles: ['web'], discardedLogs: ['db'] });
  for (const choice of ['keep', undefined] as const)
    expect(discardedOf(ALL, choice)).toEqual({ discardedFiles: [], discardedLogs: [] });
});

function leftBehindLines(all: typeof ALL, hostname: string, choice: LargeFiles): readonly string[] {
  return leftBehindNotices(all, hostname, choice).flatMap(({ text }) => text.split('\n  '));
}

it('says in the plan what each choice means', () => {
  const without = 'web: the stack starts without its files in /srv/ledger';
  expect(leftBehindLines(ALL, 'w1', undefined)).toEqual([
    expect.stringContaining('are set aside on w1'),
    without,
    expect.stringContaining('you have to choose'),
  ]);
  expect(leftBehindLines(ALL, 'w1', 'keep').at(-1)).toContain('may need 8 GiB, and w1 has 5 GiB free');
  expect(leftBehindLines(ALL, 'w1', 'discard').slice(1)).toEqual([without]);
});

it('warns of what is discarded, and names the files if the node has measured them', () => {
  const textOf = (sizes: object) =>
    discardLosses([takeoverContainers('web', { filesBytes: 2 * GIB, ...sizes })], 'w1', 'discard')[0]?.text;
  expect(discardLosses(ALL, 'w1', 'keep')).toEqual([]);
  expect(discardLosses(ALL, 'w1', 'discard').map(({ text }) => text)).toEqual([
    'db: its log of 3 GiB is DISCARDED, but for the last 10000 lines',
    expect.stringContaining('largest folder are DISCARDED, until 1 GiB is left'),
  ]);
  expect(textOf({ discardablePaths: ['/srv/blob'] })).toBe(
    'web: of its 2 GiB of files outside volumes, /srv/blob is DISCARDED; the rest is set aside',
  );
});
