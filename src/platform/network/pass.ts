import { MARK } from './rules.js';

/** The chain for the operator's rules. Source: Docker Engine. */
export const USER_CHAIN = 'DOCKER-USER';

/** Our rules, up to their target. */
export const OURS = `-m connmark --mark ${MARK} -j `;

/**
 * The commands of iptables that let connections to published ports pass: after the operator's rules, and before those
 * of the engine. None if they pass so already.
 * @param listed the output of `iptables --list-rules`.
 */
export function passSteps(listed: string): readonly string[] {
  const move = passMove(listed);
  return move === undefined ? [] : [...passRemoval(listed), ...insertion(move.wanted, move.at)];
}

/** Only the commands that add our rules, for a caller that removes the old ones afterwards. */
export function passInsertion(listed: string): readonly string[] {
  const move = passMove(listed);
  if (move === undefined) return [];
  const forward = forwardRules(listed);
  const othersAt = forward.flatMap((rule, at) => (rule.startsWith(OURS) ? [] : at));
  return insertion(move.wanted, othersAt[move.at] ?? forward.length);
}

function insertion(rules: readonly string[], at: number): readonly string[] {
  return rules.map((rule, offset) => `-I FORWARD ${at + offset + 1} ${rule}`);
}

function forwardRules(listed: string): readonly string[] {
  return listed.split('\n').flatMap((line) => /^-A FORWARD (.*)/.exec(line)?.[1] ?? []);
}

/** Our rules, and the number of other rules that belong before them. Undefined if they are in place. */
function passMove(listed: string): { readonly wanted: readonly string[]; readonly at: number } | undefined {
  const forward = forwardRules(listed);
  const others = forward.filter((rule) => !rule.startsWith(OURS));
  const user = others.indexOf(`-j ${USER_CHAIN}`);
  const engine = others.indexOf('-j DOCKER-FORWARD');
  // A starting engine moves its own chain to the top, and the operator's only later.
  const isInOrder = user >= 0 && (engine < 0 || user < engine);
  const at = isInOrder ? user + 1 : Math.max(engine, 0);
  const targets = isInOrder || !hasEngineChain(listed) ? ['ACCEPT'] : [USER_CHAIN, 'ACCEPT'];
  const wanted = targets.map((target) => `${OURS}${target}`);
  const hasNoOthers = passRemoval(listed).length === wanted.length;
  const isInPlace = hasNoOthers && wanted.every((rule, offset) => forward[at + offset] === rule);
  return isInPlace ? undefined : { wanted, at };
}

/** Whether an engine keeps its rules in the listed set. */
export function hasEngineChain(listed: string): boolean {
  return listed.split('\n').includes(`-N ${USER_CHAIN}`);
}

/** Whether the operator has put rules into the chain for them. Engines before 28 end it with a `RETURN` of their own. */
export function hasUserRules(listed: string): boolean {
  const isOperators = (line: string): boolean => line !== `-A ${USER_CHAIN} -j RETURN`;
  return listed.split('\n').some((line) => line.startsWith(`-A ${USER_CHAIN} `) && isOperators(line));
}

/** Whether our rule is in the listed set, and without it a policy or another rule would decide. */
export function overridesRules(listed: string): boolean {
  const isOthers = (line: string): boolean => /^(-P FORWARD DROP|-A FORWARD )/.test(line) && !line.includes(OURS);
  return passRemoval(listed).length > 0 && listed.split('\n').some(isOthers);
}

/** The commands that remove these rules. */
export function passRemoval(listed: string): readonly string[] {
  const ours = new Set([`FORWARD ${OURS}ACCEPT`, `FORWARD ${OURS}${USER_CHAIN}`]);
  return listed.split('\n').flatMap((line) => (ours.has(line.slice(3)) ? `-D ${line.slice(3)}` : []));
}
