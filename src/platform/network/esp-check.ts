import { Code, errorText, SwarmError } from '../../base/index.js';
import { espProbe } from './esp-support.js';
import { runTool } from './tools.js';

/** Throws FailedPrecondition unless the kernel can encrypt. `otherwise`: the remedy that needs no other kernel. */
export async function checkEsp(version: 4 | 6, otherwise: string): Promise<void> {
  try {
    await runTool(undefined, espProbe(version));
  } catch (cause) {
    const remedy = `install the modules esp${version} and xfrm_user, or ${otherwise}`;
    const reason = `the kernel of this node has no ESP: ${remedy} (${errorText(cause)})`;
    throw new SwarmError(Code.FAILED_PRECONDITION, reason, { cause });
  }
}
