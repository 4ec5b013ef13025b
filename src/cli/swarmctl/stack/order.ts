import { create, DeploymentOrderSchema, type DeploymentOrder } from '../../../api/index.js';
import { newId } from '../../../base/index.js';
import type { World } from '../program.js';
import { oneLine } from '../render/text.js';
import { timeoutOf, type WaitFlags } from '../service/wait-flags.js';
import type { Session } from '../session.js';

/** The leader takes 200 characters. */
const ACCOUNT_LENGTH_MAX = 128;

/** @param directory that of the project, if the deployment comes from one. */
export async function newOrder(
  { signal }: Session,
  { describeClient, files }: Pick<World, 'describeClient' | 'files'>,
  directory?: string,
): Promise<DeploymentOrder> {
  const { account = '', commit = '' } = (await describeClient?.(directory, signal)) ?? {};
  const id = newId(files.random);
  return create(DeploymentOrderSchema, { id, account: oneLine(account).slice(0, ACCOUNT_LENGTH_MAX), commit });
}

/** When a wait that begins now ends, on the monotonic clock. */
export function deadlineOf({ clock }: Session, flags: WaitFlags): number {
  return clock.monotonicMs() + (timeoutOf(flags) ?? Infinity);
}
