import { beforeEach, describe, expect, it } from 'vitest';

import { create, DataLoss_Fate, DataLossSchema, type DataLoss } from '../../../src/api/index.js';
import type { Copy } from './copies.js';
import { Judge } from './judge.js';

const { LEFT_BEHIND, SET_ASIDE, DELETED } = DataLoss_Fate;

/** The volume `pg`, by node. */
let volumes: Map<string, string[]>;
let server: string;
let runs: number;
let judge: Judge;

beforeEach(() => {
  volumes = new Map();
  runs = 0;
  judge = new Judge({
    copies: () => [...volumes.keys()].map(copyOn),
    served: () => [copyOn(server)],
    answers: (node) => node !== 'lost',
  });
  startOn('h1');
});

function copyOn(node: string): Copy & { readonly files: string[] } {
  if (!volumes.has(node)) volumes.set(node, []);
  return { name: 'pg', node, files: volumes.get(node) ?? [] };
}

function startOn(node: string): void {
  server = node;
  judge.serves('db', copyOn(node));
  judge.write(`db#${++runs}`, copyOn(node).files, 'db');
}

function moveTo(node: string): void {
  volumes.set(node, [...copyOn(server).files]);
  startOn(node);
}

function warn(
  fate: DataLoss_Fate,
  hostname: string,
  others: { isUncertain?: boolean; paths?: string[] } = {},
): DataLoss {
  const loss = create(DataLossSchema, { fate, name: 'pg', hostname, ...others });
  judge.hear(loss);
  return loss;
}

function broken(): readonly string[] {
  judge.endRound();
  return judge.breaches.map(({ rule }) => rule);
}

describe('a server that lacks rows', () => {
  it('is a breach without a warning, and the judge names the copy that has them', () => {
    startOn('h2');
    expect(() => judge.check()).toThrow('db continues on pg on h2 without the row db#1=1, which is left in pg on h1');
  });

  it('is none after a warning, which also covers what is written until the switch', () => {
    warn(LEFT_BEHIND, 'h1');
    startOn('h1');
    startOn('h2');
    expect(broken()).toEqual([]);
  });

  it('is a breach if the warning comes afterwards', () => {
    startOn('h2');
    warn(LEFT_BEHIND, 'h1');
    expect(broken()).toEqual(['step back']);
  });

  it('is a breach if the warning names another copy', () => {
    moveTo('h2');
    warn(LEFT_BEHIND, 'h1');
    startOn('h3');
    expect(broken()).toEqual(['step back']);
  });

  it('is a breach if the warning was for an earlier round', () => {
    warn(LEFT_BEHIND, 'h1');
    judge.endRound();
    startOn('h1');
    startOn('h2');
    expect(broken()).toEqual(['step back']);
  });

  it('is a breach if the warning was for an earlier switch of the same volume', () => {
    warn(SET_ASIDE, 'h1');
    for (const aside of ['first', 'second']) {
      volumes.set(aside, copyOn('h1').files.splice(0));
      startOn('h1');
    }
    expect(broken()).toEqual(['step back']);
  });

  it('is none if the user has destroyed the last rows', () => {
    judge.destroys(copyOn('h1'));
    volumes.delete('h1');
    startOn('h2');
    expect(broken()).toEqual([]);
  });

  it('is a breach if another member has the rows of the destroyed copy', () => {
    volumes.set('member', [...copyOn('h1').files]);
    judge.destroys(copyOn('h1'));
    volumes.delete('h1');
    startOn('h2');
    expect(broken()).toEqual(['step back']);
  });
});

describe('a deleted copy', () => {
  it('needs no warning if another has all its rows', () => {
    moveTo('h2');
    volumes.delete('h1');
    expect(broken()).toEqual([]);
  });

  it.each([
    [DELETED, []],
    [LEFT_BEHIND, ['deletion']],
    [SET_ASIDE, ['deletion']],
  ])('with rows of its own, after a warning of fate %i, is the breach %j', (fate, rules) => {
    warn(fate, 'h1');
    volumes.delete('h1');
    expect(broken()).toEqual(rules);
  });

  it('is a breach if the warning was for a deletion that did not happen', () => {
    warn(DELETED, 'h1');
    judge.endRound();
    volumes.delete('h1');
    expect(broken()).toEqual(['deletion']);
  });

  it('is a breach if the warning names only other paths', () => {
    copyOn('h2').files.push(`/cache/${judge.newRow('large')}.large`, `/cache2/${judge.newRow('small')}`);
    warn(DELETED, 'h2', { paths: ['/cache'] });
    volumes.delete('h2');
    judge.endRound();
    expect(() => judge.check()).toThrow('deletion: no node has the row small=3 any more');
  });
});

describe('a warning of a loss that is none', () => {
  it.each([
    [false, ['false warning']],
    [true, []],
  ])('of a deletion, with is_uncertain %s, is the breach %j', (isUncertain, rules) => {
    moveTo('h2');
    const loss = warn(DELETED, 'h1', { isUncertain });
    volumes.delete('h1');
    judge.commandEnded([loss], true);
    expect(broken()).toEqual(rules);
  });

  it.each([
    [true, ['false warning']],
    [false, []],
  ])('of a copy that stays in use, with success %s, is the breach %j', (isSuccess, rules) => {
    judge.commandEnded([warn(LEFT_BEHIND, 'h1')], isSuccess);
    expect(broken()).toEqual(rules);
  });

  it('is a breach if the copy does not exist', () => {
    warn(DELETED, 'h9');
    expect(broken()).toEqual(['false warning']);
  });
});

it.each([
  [['pg'], '', []],
  [[], 'note: no job backs up kv, pg', []],
  [['pg2'], 'pg2 is backed up', ['backup']],
])('a backup that saves %j and prints "%s" is the breach %j', (saved, output, rules) => {
  judge.checkBackup([copyOn('h1')], saved, output);
  expect(broken()).toEqual(rules);
});

describe('an uncertain loss that a request had to name', () => {
  function accept(hostname: string): void {
    const loss = create(DataLossSchema, { name: 'pg', hostname, isUncertain: true, id: `pg@${hostname}` });
    judge.hearIfAskedFor(loss, ['data', 'assign', 'pg', '--lose', loss.id]);
    judge.commandEnded([loss], true);
  }

  it('is a breach if its copy is empty, unless its node cannot be asked', () => {
    accept('lost');
    expect(broken()).toEqual([]);
    accept('h2');
    expect(broken()).toEqual(['needless refusal']);
  });

  it('is a breach if the server has all its rows afterwards', () => {
    accept('h1');
    moveTo('h2');
    expect(broken()).toEqual(['needless refusal']);
  });

  it('is none if rows stay behind', () => {
    accept('h1');
    startOn('h2');
    expect(broken()).toEqual([]);
  });
});
