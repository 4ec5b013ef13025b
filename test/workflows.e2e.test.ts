import { globSync } from 'node:fs';

import { expect, it } from 'vitest';

import { runCommand } from './support/docker-cli.js';
import { REPOSITORY } from './support/repository.js';
import { ACTIONLINT, requires, SHELLCHECK } from './support/requirements.js';
import { HEAVY } from './support/time-limits.js';

requires({ actionlint: true, shellcheck: true })("the example's workflow and our own", () => {
  it('pass actionlint', async () => {
    const files = ['examples/ci/deploy.yml', ...globSync('.github/workflows/*.yml', { cwd: REPOSITORY })];
    const result = await runCommand(ACTIONLINT, ['-shellcheck', SHELLCHECK, ...files], { cwd: REPOSITORY, ...HEAVY });
    expect(result).toMatchObject({ code: 0, stdout: '' });
  });
});
