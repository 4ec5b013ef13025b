import { brokenRules, type ExecutorCheck } from '../agent/custom/index.js';
import { counted } from '../base/index.js';
import { SystemClock } from '../platform/clock.js';
import { CryptoRandom } from '../platform/random.js';

export async function checkOnThisMachine(check: ExecutorCheck): Promise<void> {
  const broken = await brokenRules(check, { clock: new SystemClock(), random: new CryptoRandom() });
  if (broken.length === 0) return;
  const lines = broken.map((rule) => `\n- ${rule}`).join('');
  throw new Error(`the executor breaks ${counted(broken.length, 'rule')} of the contract:${lines}`);
}
