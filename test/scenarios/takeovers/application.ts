import assert from 'node:assert';

import type { Judge } from '../judge/judge.js';
import { isRow } from '../judge/rows.js';
import type { Application, Mounted, Writer } from './writers.js';

/** The project of `project.ts`. Each path that production mounts is a dataset. */
export class ProjectApplication implements Application {
  /** Whether the project's containers are production. Otherwise the stack is, and they were started from habit. */
  isComposeProduction = true;

  /** @param home the node of the user's project. Projects on other nodes are neighbours. */
  constructor(
    private readonly judge: Judge,
    private readonly home: string,
  ) {}

  isProduction(writer: Writer): boolean {
    return writer.task === undefined ? writer.node === this.home && this.isComposeProduction : !isPreview(writer);
  }

  write(mounted: Mounted): void {
    const { writer, target, series, files } = mounted;
    if (isPreview(writer)) return assert(!files.some(isRow), `the preview's ${writer.name} has rows of others`);
    if (writer.task !== undefined) this.isComposeProduction = false;
    if (!this.isProduction(writer)) return this.judge.write(series, files);
    this.judge.serves(target, mounted);
    this.judge.write(series, files, target);
  }
}

function isPreview({ task }: Writer): boolean {
  return /^pr\d/.test(task?.stack ?? '');
}
