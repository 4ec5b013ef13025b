import { DIRECTORIES } from './tools.js';
import { trialStep } from './xfrm.js';

/** Succeeds only if the kernel can encrypt between addresses of this version. Its namespace disappears with it. */
export function espProbe(version: 4 | 6): readonly string[] {
  return ['unshare', '--net', 'ip', ...trialStep(version).split(' ')];
}

/** The same for IPv4, as a line for a POSIX shell. It needs root and `ip`. */
export const ESP_PROBE_SCRIPT = `PATH=${DIRECTORIES.join(':')} "${espProbe(4).join('" "')}"`;
