import { brokenRules, type ExecutorCheck } from '../agent/custom/index.js';
import { counted } from '../base/index.js';
import { SystemClock } from '../platform/clock.js';
import { CryptoRandom } from '../platform/random.js';
import { processesWith } from '../platform/system/proc.js';

export async function checkOnThisMachine(check: ExecutorCheck): Promise<void> {
  const processes = { count: (variable: string) => processesWith(variable).length, kill: killProcessesWith };
  const broken = await brokenRules(check, { clock: new SystemClock(), random: new CryptoRandom(), processes });
  if (broken.length === 0) return;
  const lines = broken.map((rule) => `\n- ${rule}`).join('');
  throw new Error(`the executor breaks ${counted(broken.length, 'rule')} of the contract:${lines}`);
}

/** What the executor has left would keep the test from ending. */
function killProcessesWith(variable: string): void {
  for (const pid of processesWith(variable)) {
    try {
      process.kill(pid, 'SIGKILL');
    } catch {
      // It has just ended.
    }
  }
}
