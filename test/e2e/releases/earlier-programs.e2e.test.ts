import { readFileSync } from 'node:fs';

import { beforeAll, describe, expect, it } from 'vitest';

import { useLab } from '../../support/lab/lab.js';
import { callSurface } from '../../support/releases/call-surface.js';
import { EARLIER_RELEASE } from '../../support/releases/commits.js';
import { commandSurface } from '../../support/releases/command-surface.js';
import { messagesTakenAway, methodsIn, writeMessages } from '../../support/releases/message-surface.js';
import { RELEASES, withoutCorrections } from '../../support/releases/releases.js';

const lab = useLab();
const messages = `${lab.directory}/messages.binpb`;
let commands: ReadonlySet<string>;
let calls: ReadonlySet<string>;

beforeAll(async () => {
  await writeMessages(messages);
  commands = new Set(await commandSurface());
  calls = new Set(await callSurface(lab, methodsIn(messages)));
});

describe('programs written against the previous release', () => {
  const takenAway = (file: string, present: ReadonlySet<string>): string => {
    const recorded = readFileSync(`${RELEASES}${EARLIER_RELEASE}/${file}`, 'utf8').trimEnd().split('\n');
    return withoutCorrections(recorded.filter((line) => !present.has(line))).join('\n');
  };

  it('find every command, flag, choice and default', () => {
    expect(takenAway('commands.txt', commands), 'taken away').toBe('');
  });

  it('find every call of the Engine API and every gRPC method', () => {
    expect(takenAway('calls.txt', calls), 'taken away').toBe('');
  });

  it('find every protobuf message unchanged', async () => {
    const changed = await messagesTakenAway(`${RELEASES}${EARLIER_RELEASE}/messages.binpb.gz`, messages);
    expect(withoutCorrections(changed).join('\n'), 'taken away').toBe('');
  });
});
