import { spawn } from 'node:child_process';
import { createInterface } from 'node:readline';
import { setTimeout as delay } from 'node:timers/promises';

import { isPlainNft } from './pass-rules.js';
import { TOOL_ENVIRONMENT } from './tools.js';

/** How often to look where changes cannot be noticed. */
const POLL_PERIOD_MS = 2_000;

/** Runs in a process group of its own, and ends with its input, even if this process is killed. */
const MONITOR = 'exec 3<&0; (read -r _ <&3; kill 0) >/dev/null & exec nft monitor';

const RELEVANT =
  /^\w+ rule ip filter (FORWARD|DOCKER-USER) |^delete \w+ (ip6?|inet) swarmkit-ts|^delete table|^# ERROR/;

/**
 * Tells when this machine's firewall may have changed, as it does when it or the engine restarts. Never rejects.
 * @param areAlsoLegacy whether we have rules in iptables-legacy, although plain `iptables` is nft.
 */
export async function watchRules(
  onChanged: () => void,
  areAlsoLegacy: () => boolean,
  signal: AbortSignal,
): Promise<void> {
  const usesNftables = await isPlainNft().catch(() => false);
  const pause = (): Promise<void> => delay(POLL_PERIOD_MS, undefined, { signal }).catch(() => undefined);
  // nft does not see legacy rules.
  const poll = async (): Promise<void> => {
    for (; !signal.aborted; await pause()) if (!usesNftables || areAlsoLegacy()) onChanged();
  };
  const follow = async (): Promise<void> => {
    while (!signal.aborted) {
      await monitor(onChanged, signal).catch(() => undefined);
      onChanged();
      await pause();
      onChanged();
    }
  };
  await Promise.all([poll(), ...(usesNftables ? [follow()] : [])]);
}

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
