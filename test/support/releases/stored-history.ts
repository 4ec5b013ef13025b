import { create, ReadTimelineRequestSchema } from '../../../src/api/index.js';
import { NEVER, Pace } from '../../../src/base/index.js';
import { readTimeline } from '../../../src/features/history/manager/read-timeline.js';
import { Timeline } from '../../../src/features/history/manager/timeline.js';
import { SqliteHistoryFile } from '../../../src/platform/storage/history-file.js';
import { SystemClock } from '../../../src/platform/index.js';

/** The texts of a stopped manager's history. A running one would delete them 35 days after the recording. */
export async function historyIn(stateDir: string): Promise<readonly string[]> {
  const clock = new SystemClock();
  const file = new SqliteHistoryFile(`${stateDir}/history.db`, clock);
  try {
    const timeline = new Timeline(file, clock);
    const { entries } = await readTimeline(timeline, create(ReadTimelineRequestSchema), new Pace(clock, NEVER));
    return entries.map(({ what }) => what);
  } finally {
    await file.close();
  }
}
