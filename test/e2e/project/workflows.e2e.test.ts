import { globSync } from 'node:fs';

import { expect, it } from 'vitest';

import { runCommand } from '../../support/engines/docker-cli.js';
import { REPOSITORY } from '../../support/runner/repository.js';
import { ACTIONLINT, requires, SHELLCHECK } from '../../support/runner/requirements.js';
import { HEAVY } from '../../support/runner/time-limits.js';

requires({ actionlint: true, shellcheck: true })("the example's workflow and our own", () => {
  it('pass actionlint', async () => {
    const files = ['examples/ci/deploy.yml', ...globSync('.github/workflows/*.yml', { cwd: REPOSITORY })];
    const result = await runCommand(ACTIONLINT, ['-shellcheck', SHELLCHECK, ...files], { cwd: REPOSITORY, ...HEAVY });
    expect(result).toMatchObject({ code: 0, stdout: '' });
  });
});
