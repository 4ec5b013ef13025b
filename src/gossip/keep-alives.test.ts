import { describe, expect, it, onTestFinished } from 'vitest';

import { aborted, canceled, SILENT_LOGGER } from '../base/index.js';
import { SimClock } from '../sim/index.js';
import { Background } from './background.js';
import { KeepAlives } from './keep-alives.js';
import type { GossipMember } from './members.js';

const memberOf = (name: string, meta = 'skts1k') => ({ name, meta: Buffer.from(meta) as Uint8Array }) as GossipMember;

/** Keep-alives to the member `refuser` never start. */
function setUp() {
  const clock = new SimClock();
  const background = new Background(SILENT_LOGGER);
  const life = new AbortController();
  const running = background.run(life.signal).catch(() => undefined);
  onTestFinished(() => {
    life.abort(canceled('the test'));
    return running;
  });
  const events: string[] = [];
  const keepAlive = async ({ name }: GossipMember, onStarted: () => void, signal: AbortSignal): Promise<'closed'> => {
    events.push(`open ${name}`);
    if (name === 'refuser') return 'closed';
    onStarted();
    await aborted(signal).finally(() => events.push(`close ${name}`));
    throw signal.reason as Error;
  };
  const onEnded = (name: string): void => void events.push(`${name} ended`);
  return { clock, events, keepAlives: new KeepAlives({ clock, background, exchanges: { keepAlive }, onEnded }) };
}

describe('keep-alives', () => {
  it('go to nobody if one neighbour is a stock engine', () => {
    const { events, keepAlives } = setUp();
    expect(keepAlives.cover([memberOf('a'), memberOf('b', '')])).toBe(false);
    expect(events).toEqual([]);
  });

  it('follow the neighbours', async () => {
    const { clock, events, keepAlives } = setUp();
    expect(keepAlives.cover([memberOf('a'), memberOf('b')])).toBe(true);
    expect(keepAlives.cover([memberOf('b'), memberOf('c')])).toBe(true);
    await clock.advance(1);
    expect(events).toEqual(['open a', 'open b', 'open c', 'close a']);
  });

  it('are tried again only after a pause if they cannot start', async () => {
    const { clock, events, keepAlives } = setUp();
    for (let second = 0; second < 8; second++) {
      expect(keepAlives.cover([memberOf('refuser')])).toBe(false);
      await clock.advance(1_000);
    }
    expect(events).toEqual(['open refuser', 'open refuser']);
  });
});
