import { readFile } from 'node:fs/promises';

import type { FoundItem } from '../../overlay/index.js';
import { CachedReading } from './cached-reading.js';
import { rulesGeneration } from './nftables.js';
import { hasEngineChain, hasUserRules, overridesRules, passRemoval, passSteps } from './pass.js';
import { runAll, runTool } from './tools.js';

const PLAIN = 'iptables';
const LEGACY = 'iptables-legacy';
const NFT = 'iptables-nft';

interface RuleSet {
  readonly tool: string;
  readonly listed: string;
}

/**
 * Our rules in `FORWARD`. The kernel has two sets of iptables rules, legacy and nft, and a packet must pass both. So
 * ours go into the set of plain `iptables`, and into the other one too if the engine uses that.
 */
export class PassRules {
  /** Whether some of them belong in the legacy set. */
  usesLegacy = false;
  readonly #legacyUse = Promise.withResolvers<void>();
  /** Resolves when {@link usesLegacy} first becomes true. */
  readonly firstLegacyUse = this.#legacyUse.promise;
  readonly #reading = new CachedReading<readonly RuleSet[]>();
  #otherTool: string | undefined;

  async read(): Promise<readonly FoundItem[]> {
    const sets = await this.#list();
    if (sets.every(({ listed }) => passRemoval(listed).length === 0)) return [];
    return [{ kind: 'pass', name: '', ...(sets.some((set) => stepsIn(set).length > 0) ? { isUnknown: true } : {}) }];
  }

  /** Whether they let published ports past the operator's rules, with no `DOCKER-USER` to filter them. */
  async bypassesFirewall(): Promise<boolean> {
    const sets = (await this.#list()).map(({ listed }) => listed);
    return !sets.some(hasEngineChain) && sets.some(overridesRules);
  }

  /** Whether the operator filters published ports for IPv4, and nothing that reaches the machine over IPv6. */
  async leavesIpv6Open(): Promise<boolean> {
    const [set] = (await this.#list()).filter(({ listed }) => hasUserRules(listed));
    if (set === undefined) return false;
    const listed = await listRules(set.tool.replace('iptables', 'ip6tables')).catch(() => '');
    return !/^(-P INPUT DROP|-A INPUT )/m.test(listed);
  }

  put(): Promise<void> {
    return this.#change(stepsIn);
  }

  remove(): Promise<void> {
    return this.#change(({ listed }) => passRemoval(listed));
  }

  /** Applies all steps of a set at once. */
  async #change(stepsFor: (set: RuleSet) => readonly string[]): Promise<void> {
    const restore = async (set: RuleSet): Promise<void> => {
      const steps = stepsFor(set);
      if (steps.length === 0) return;
      const input = ['*filter', ...steps, 'COMMIT\n'].join('\n');
      await runTool(undefined, [`${set.tool}-restore`, '--wait', '--noflush'], input);
    };
    await runAll((await this.#list()).map((set) => () => restore(set)));
  }

  async #list(): Promise<readonly RuleSet[]> {
    this.#otherTool ??= (await isPlainNft()) ? LEGACY : NFT;
    const tool = this.#otherTool;
    // Listing the legacy set would load its modules and create it. A machine may also lack the other tool.
    const mayExist = tool === NFT || (await hasLegacySet());
    // Only nftables counts its changes.
    const generation = mayExist ? undefined : rulesGeneration();
    return this.#reading.get([generation], async () => {
      const [plain, other] = await Promise.all([listRules(PLAIN), mayExist ? listRules(tool).catch(() => '') : '']);
      this.usesLegacy = tool === NFT || hasEngineChain(other);
      if (this.usesLegacy) this.#legacyUse.resolve();
      return [
        { tool: PLAIN, listed: plain },
        { tool, listed: other },
      ];
    });
  }
}

/** Whether plain `iptables` keeps its rules in nftables. */
async function isPlainNft(): Promise<boolean> {
  return (await runTool(undefined, [PLAIN, '--version'])).includes('nf_tables');
}

function stepsIn({ tool, listed }: RuleSet): readonly string[] {
  return tool === PLAIN || hasEngineChain(listed) ? passSteps(listed) : passRemoval(listed);
}

function listRules(tool: string): Promise<string> {
  return runTool(undefined, [tool, '--wait', '--list-rules']);
}

async function hasLegacySet(): Promise<boolean> {
  // Not /proc/self, which is the main thread. That may be in another namespace while this read runs.
  return /^filter$/m.test(await readFile('/proc/thread-self/net/ip_tables_names', 'utf8').catch(() => ''));
}
