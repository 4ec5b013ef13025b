import { readFileSync } from 'node:fs';
import { relative } from 'node:path';

import { BaseSequencer, type TestSpecification } from 'vitest/node';

/** Starts with the slowest test files, so that none of them runs alone at the end. */
export class SlowestFirst extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    const { root } = this.ctx.config;
    const durations = JSON.parse(readFileSync(`${root}/test/durations.json`, 'utf8')) as Record<string, number>;
    // An end-to-end file that was never measured may be the slowest.
    const secondsOf = ({ moduleId, project }: TestSpecification): number =>
      durations[relative(root, moduleId)] ?? (project.name === 'e2e' ? Number.MAX_VALUE : 0);
    return (await super.sort(files)).sort((a, b) => secondsOf(b) - secondsOf(a));
  }
}
