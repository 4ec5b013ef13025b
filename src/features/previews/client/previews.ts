import type { Preview } from '../../../api/index.js';
import { pollUntil } from '../../../base/index.js';
import type { ControlAccess } from '../../automation/manager/index.js';
import { withRetries, type Connection } from '../../connection.js';
import { unlessUnknown } from '../../leader-abilities.js';
import { PREVIEW_KIND, previews } from '../model/records.js';

const POLL_MS = 250;
const REMOVAL_MS_MAX = 120_000;

/** All previews, by the name of their stack. */
export async function readPreviews({ control, call }: ControlAccess): Promise<ReadonlyMap<string, Preview>> {
  const reply = await control.listResources({ filters: { kind: PREVIEW_KIND } }, call).catch(unlessUnknown);
  const all = (reply?.resources ?? []).flatMap((resource) => previews.recordIn(resource) ?? []);
  return new Map(all.map((preview) => [preview.stack, preview]));
}

export async function readPreview(connection: Connection, stack: string): Promise<Preview | undefined> {
  return (await withRetries(connection, () => readPreviews(connection))).get(stack);
}

/** Waits until the leader has removed a preview that has no services. Returns why it has not, or an empty text. */
export async function awaitRemoval(connection: Connection, stack: string): Promise<string> {
  const { clock, signal } = connection;
  const { leftMs } = connection.timeLimit;
  const limitMs = leftMs === Infinity ? REMOVAL_MS_MAX : leftMs;
  const poll = async (): Promise<string | undefined> => {
    const preview = await readPreview(connection, stack);
    return preview === undefined ? '' : preview.problem || undefined;
  };
  return (
    (await pollUntil(poll, { clock, signal, periodMs: POLL_MS, timeoutMs: limitMs })) ??
    'the leader has not finished yet'
  );
}
