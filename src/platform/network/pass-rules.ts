import { readFile } from 'node:fs/promises';

import { argv, errorText, remedy } from '../../base/index.js';
import { MachineError, type FoundItem } from '../../overlay/index.js';
import { CachedReading } from './cached-reading.js';
import {
  FILTER_TABLE,
  readNativeFilter,
  rewritesOfHidden,
  type NativeFilter,
  type NativeRule,
} from './native-filter.js';
import { rulesGeneration } from './nftables.js';
import { hasEngineChain, hasUserRules, overridesRules, passInsertion, passRemoval, passSteps } from './pass.js';
import { runAll, runTool } from './tools.js';

const PLAIN = 'iptables';
const LEGACY = 'iptables-legacy';
const NFT = 'iptables-nft';

interface RuleSet {
  readonly tool: string;
  readonly listed: string;
  /** Set if only nft could list it. */
  readonly nativeRules?: readonly NativeRule[];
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

  /** Rules that cannot be listed count as damaged, so that the other items of the machine are still kept. */
  async read(): Promise<readonly FoundItem[]> {
    const sets = await this.#list().catch(() => undefined);
    if (sets === undefined) return [{ kind: 'pass', name: '', isUnknown: true }];
    if (sets.every(({ listed }) => passRemoval(listed).length === 0)) return [];
    return [{ kind: 'pass', name: '', ...(sets.some((set) => stepsIn(set).length > 0) ? { isUnknown: true } : {}) }];
  }

  /** Whether they let published ports past the operator's rules, with no `DOCKER-USER` to filter them. */
  async bypassesFirewall(): Promise<boolean> {
    const sets = (await this.#list()).map(({ listed }) => listed);
    return !sets.some(hasEngineChain) && sets.some(overridesRules);
  }

  /** Whether the operator filters published ports for IPv4, and nothing that reaches the machine over IPv6. Rejects if it cannot tell. */
  async leavesIpv6Open(): Promise<boolean> {
    const [set] = (await this.#list()).filter(({ listed }) => hasUserRules(listed));
    if (set === undefined) return false;
    const listed = await listRules(set.tool.replace('iptables', 'ip6tables'));
    return !/^(-P INPUT DROP|-A INPUT )/m.test(listed);
  }

  async put(): Promise<void> {
    try {
      await runAll((await this.#list()).map((set) => () => (belongsIn(set) ? putInto(set) : removeFrom(set))));
    } catch (error) {
      const advice = remedy(
        'correct this on the node; it retries automatically',
        'if your own nftables rules define that chain, leave its name to iptables: change it in their file, and run',
        argv`nft rename chain ${FILTER_TABLE.split(' ')} FORWARD own-forward`,
      );
      const message = `cannot put the rule for them into chain FORWARD of table ${FILTER_TABLE}: ${errorText(error)}`;
      throw new MachineError(message, advice, error);
    }
  }

  async remove(): Promise<void> {
    await runAll((await this.#list()).map((set) => () => removeFrom(set)));
  }

  async #list(): Promise<readonly RuleSet[]> {
    this.#otherTool ??= (await isPlainNft()) ? LEGACY : NFT;
    const tool = this.#otherTool;
    // Listing the legacy set would load its modules and create it. A machine may also lack the other tool.
    const mayExist = tool === NFT || (await hasLegacySet());
    // Only nftables counts its changes.
    const generation = mayExist ? undefined : rulesGeneration();
    return this.#reading.get([generation], async () => {
      const empty = { tool, listed: '' };
      const [plain, other] = await Promise.all([
        listSet(PLAIN, tool === LEGACY),
        mayExist ? listSet(tool, tool === NFT).catch(() => empty) : empty,
      ]);
      this.usesLegacy = tool === NFT || hasEngineChain(other.listed);
      if (this.usesLegacy) this.#legacyUse.resolve();
      return [plain, other];
    });
  }
}

/** Whether plain `iptables` keeps its rules in nftables. */
async function isPlainNft(): Promise<boolean> {
  return (await runTool(undefined, [PLAIN, '--version'])).includes('nf_tables');
}

function belongsIn({ tool, listed }: RuleSet): boolean {
  return tool === PLAIN || hasEngineChain(listed);
}

function stepsIn(set: RuleSet): readonly string[] {
  return belongsIn(set) ? passSteps(set.listed) : passRemoval(set.listed);
}

/** New rules come from iptables. Rules of nft would keep it from listing the chain, even after the others have gone. */
async function putInto(set: RuleSet): Promise<void> {
  if (set.nativeRules === undefined) return restore(set, passSteps(set.listed));
  const insertion = passInsertion(set.listed);
  if (insertion.length === 0) return;
  await restore(set, insertion);
  await runNft(rewritesOfHidden(set.nativeRules, (await listNative()).rules));
  await removeFrom(set);
}

/** Removes those of our rules that were there when the set was listed. */
async function removeFrom(set: RuleSet): Promise<void> {
  if (set.nativeRules === undefined) return restore(set, passRemoval(set.listed));
  const ours = set.nativeRules.filter(({ line }) => passRemoval(line).length > 0);
  await runNft(ours.map(({ chain, handle }) => `delete rule ${FILTER_TABLE} ${chain} handle ${handle}`));
}

async function runNft(commands: readonly string[]): Promise<void> {
  if (commands.length > 0) await runTool(undefined, ['nft', '-f', '-'], `${commands.join('\n')}\n`);
}

/** Applies all steps at once. */
async function restore({ tool }: RuleSet, steps: readonly string[]): Promise<void> {
  if (steps.length === 0) return;
  await runTool(undefined, [`${tool}-restore`, '--wait', '--noflush'], ['*filter', ...steps, 'COMMIT\n'].join('\n'));
}

/** If nft cannot list the set either, it rejects with the failure of iptables. */
async function listSet(tool: string, isInNftables: boolean): Promise<RuleSet> {
  try {
    return { tool, listed: await listRules(tool) };
  } catch (error) {
    if (!isInNftables) throw error;
    const { listed, rules } = await listNative().catch(() => Promise.reject(error));
    return { tool, listed, nativeRules: rules };
  }
}

async function listNative(): Promise<NativeFilter> {
  return readNativeFilter(await runTool(undefined, ['nft', '--handle', '--terse', `list table ${FILTER_TABLE}`]));
}

function listRules(tool: string): Promise<string> {
  return runTool(undefined, [tool, '--wait', '--list-rules']);
}

async function hasLegacySet(): Promise<boolean> {
  // Not /proc/self, which is the main thread. That may be in another namespace while this read runs.
  return /^filter$/m.test(await readFile('/proc/thread-self/net/ip_tables_names', 'utf8').catch(() => ''));
}
