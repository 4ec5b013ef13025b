import { describe, expect, it } from 'vitest';

import { PinoLogger } from './logger.js';

function lines(format: 'json' | 'text'): { readonly log: PinoLogger; readonly written: string[] } {
  const written: string[] = [];
  return { log: PinoLogger.create({ level: 'debug', format }, { write: (line) => void written.push(line) }), written };
}

describe('the log', () => {
  it('as text has a line for each message, with its fields and the text of an error', () => {
    const { log, written } = lines('text');
    log.child({ module: 'raft' }).info({ 'node.id': 'n1', why: 'two words', count: 3 }, 'leader elected');
    log.warn({ err: new Error('broken\nin two') }, 'request failed');
    log.error({ err: 'plain' }, 'stopping');
    expect(written.map((line) => line.replace(/^\d\d:\d\d:\d\d /, ''))).toEqual([
      'INFO  raft: leader elected  node.id=n1  why="two words"  count=3\n',
      'WARN  request failed: broken in two\n',
      'ERROR stopping: plain\n',
    ]);
  });

  it('is JSON otherwise', () => {
    const { log, written } = lines('json');
    log.info({ a: 1 }, 'hello');
    expect(JSON.parse(written[0] ?? '')).toMatchObject({ level: 'info', a: 1, msg: 'hello' });
  });
});
