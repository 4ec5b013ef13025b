import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';

import { expect, it, onTestFinished } from 'vitest';

import { needsProgram } from '../../base/needs.test-helper.js';
import { rulesObstacle } from './obstacle.js';

it('an nft that does not know the rules is reported with its error', needsProgram('/usr/sbin/nft'), () => {
  expect(rulesObstacle('table ip swarmkit-ts-check {\n  chain new {\n    a rule of tomorrow\n  }\n}\n')).toMatch(
    /^networks between nodes need rules that nft refuses here \(version \d\S+ is new enough\): .*:3:\d+.* [Ee]rror/,
  );
});

it('an nft that dies of the rules refuses them', () => {
  const directory = mkdtempSync(`${tmpdir()}/nft-`);
  onTestFinished(() => rmSync(directory, { recursive: true }));
  writeFileSync(`${directory}/nft`, '#!/bin/sh\nkill -KILL $$\n', { mode: 0o755 });
  expect(rulesObstacle('', `${directory}/nft`)).toMatch(/is new enough\): it ended with SIGKILL$/);
});
