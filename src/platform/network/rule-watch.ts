import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createInterface } from 'node:readline';
import { addAbortSignal } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';

import { SECOND_MS } from '../../base/index.js';
import { NativeSockets } from './native-sockets.js';
import { messagesIn, NETLINK_NETFILTER } from './netlink.js';
import { concernsOurRules, NFTABLES_GROUP } from './nftables.js';
import type { PassRules } from './pass-rules.js';
import { TOOL_ENVIRONMENT } from './tools.js';

/** How often to look where changes cannot be noticed. */
const POLL_PERIOD_MS = 2 * SECOND_MS;

/** Runs in a process group of its own, and ends with its input, even if this process is killed. */
const MONITOR = 'exec 3<&0; (read -r _ <&3; kill 0) >/dev/null & exec nft monitor';

const RELEVANT =
  /^\w+ rule ip filter (FORWARD|DOCKER-USER) |^delete \w+ (ip6?|inet) swarmkit-ts|^delete table|^# ERROR/;

/** Tells when this machine's firewall may have changed, as it does when it or the engine restarts. Never rejects. */
export async function watchRules(
  onChanged: () => void,
  pass: Pick<PassRules, 'usesLegacy' | 'firstLegacyUse'>,
  signal: AbortSignal,
): Promise<void> {
  const pause = (): Promise<void> => delay(POLL_PERIOD_MS, undefined, { signal }).catch(() => undefined);
  // The kernel does not report changes of legacy rules.
  const poll = async (): Promise<void> => {
    await pass.firstLegacyUse;
    for (; !signal.aborted; await pause()) if (pass.usesLegacy) onChanged();
  };
  const follow = async (): Promise<void> => {
    const native = NativeSockets.shared();
    while (!signal.aborted) {
      const earliestRestart = pause();
      const following = native === undefined ? monitor(onChanged, signal) : listen(native, onChanged, signal);
      await following.catch(() => undefined);
      onChanged();
      await earliestRestart;
      onChanged();
    }
  };
  await Promise.all([poll(), follow()]);
}

/** Rejects if the kernel has dropped reports. */
async function listen(native: NativeSockets, onChanged: () => void, signal: AbortSignal): Promise<void> {
  const events = native.streamOf(native.netlink(undefined, NETLINK_NETFILTER, NFTABLES_GROUP));
  events.on('data', (datagram: Buffer) => {
    if (messagesIn(datagram).some(concernsOurRules)) onChanged();
  });
  await once(addAbortSignal(signal, events), 'close');
}

/** The same without Koffi. */
async function monitor(onChanged: () => void, signal: AbortSignal): Promise<void> {
  const child = spawn('sh', ['-c', MONITOR], {
    env: TOOL_ENVIRONMENT,
    stdio: ['pipe', 'pipe', 'ignore'],
    detached: true,
    signal,
  });
  child.on('error', () => undefined);
  for await (const line of createInterface(child.stdout)) if (RELEVANT.test(line)) onChanged();
}
