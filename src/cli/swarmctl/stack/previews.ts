import { minuteText, type Preview } from '../../../api/index.js';
import { oneLine } from '../../../base/index.js';
import { awaitRemoval, readPreview, readPreviews } from '../../../features/previews/client/previews.js';
import { unlessUnknown } from '../../../features/leader-abilities.js';
import type { Session } from '../session.js';
import { removeAndShow } from './remove.js';

export type ListedPreview = Preview & { readonly urls: readonly string[] };

/** By stack. */
export async function listPreviews(session: Session): Promise<ReadonlyMap<string, ListedPreview>> {
  const previews = await readPreviews(session);
  const status = previews.size === 0 ? undefined : await session.proxy.readProxy({}, session.call).catch(unlessUnknown);
  const routes = Map.groupBy(status?.routes ?? [], ({ stack }) => stack);
  return new Map(
    [...previews].map(([stack, one]) => [stack, { ...one, urls: routes.get(stack)?.map(({ url }) => url) ?? [] }]),
  );
}

export function expiryText({ expiresMs, isRemoving, problem }: Preview, nowMs: number): string {
  if (isRemoving) return oneLine(`being removed${problem && `: ${problem}`}`);
  return expiresMs > nowMs ? minuteText(expiresMs) : 'expired';
}

export async function expiryLines(session: Session, stack: string): Promise<readonly string[]> {
  const preview = await readPreview(session, stack);
  if (preview?.isRemoving !== false) return [];
  return [`this preview is deleted with its data at ${minuteText(preview.expiresMs)}, unless you deploy it again`];
}

/** The leader removes the rest of a preview that has no services. */
export async function removePreview(session: Session, stack: string): Promise<void> {
  await removeAndShow(session, stack, { flag: '--volumes', volumes: [] });
  const problem = await awaitRemoval(session, stack);
  if (problem !== '')
    session.report.warn(`the swarm removes the rest of the preview ${stack} as soon as it can: ${problem}`);
  else
    await session.report.result(`removed the preview ${stack}, with its volumes, logs and images`, { isOutput: true });
}
