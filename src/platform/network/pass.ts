import { MARK } from './rules.js';

/** The chain for the operator's rules. Source: Docker Engine. */
const USER_CHAIN = 'DOCKER-USER';

const OURS = `-m connmark --mark ${MARK} -j `;

/**
 * The commands of iptables that let connections to published ports pass: after the operator's rules, and before those
 * of the engine. None if they pass so already.
 * @param listed the output of `iptables --list-rules`.
 */
export function passSteps(listed: string): readonly string[] {
  const forward = listed.split('\n').flatMap((line) => /^-A FORWARD (.*)/.exec(line)?.[1] ?? []);
  const others = forward.filter((rule) => !rule.startsWith(OURS));
  const user = others.indexOf(`-j ${USER_CHAIN}`);
  const engine = others.indexOf('-j DOCKER-FORWARD');
  // A starting engine moves its own chain to the top, and the operator's only later.
  const isInOrder = user >= 0 && (engine < 0 || user < engine);
  const at = isInOrder ? user + 1 : Math.max(engine, 0);
  const targets = isInOrder || !hasEngineChain(listed) ? ['ACCEPT'] : [USER_CHAIN, 'ACCEPT'];
  const wanted = targets.map((target) => `${OURS}${target}`);
  const removal = passRemoval(listed);
  if (removal.length === wanted.length && wanted.every((rule, offset) => forward[at + offset] === rule)) return [];
  return [...removal, ...wanted.map((rule, offset) => `-I FORWARD ${at + offset + 1} ${rule}`)];
}

/** Whether an engine keeps its rules in the listed set. */
export function hasEngineChain(listed: string): boolean {
  return listed.split('\n').includes(`-N ${USER_CHAIN}`);
}

/** Whether the operator has put rules into the chain for them. Engines before 28 end it with a `RETURN` of their own. */
export function hasUserRules(listed: string): boolean {
  const isOperators = (line: string): boolean => line !== `-A ${USER_CHAIN} -j RETURN` && !line.includes(OURS);
  return listed.split('\n').some((line) => line.startsWith(`-A ${USER_CHAIN} `) && isOperators(line));
}

/** Whether our rule is in the listed set, and without it a policy or another rule would decide. */
export function overridesRules(listed: string): boolean {
  const isOthers = (line: string): boolean => /^(-P FORWARD DROP|-A FORWARD )/.test(line) && !line.includes(OURS);
  return passRemoval(listed).length > 0 && listed.split('\n').some(isOthers);
}

/** The commands that remove these rules. Releases up to 0.5.0 put one into the operator's chain. */
export function passRemoval(listed: string): readonly string[] {
  const ours = new Set([`FORWARD ${OURS}ACCEPT`, `FORWARD ${OURS}${USER_CHAIN}`, `${USER_CHAIN} ${OURS}ACCEPT`]);
  return listed.split('\n').flatMap((line) => (ours.has(line.slice(3)) ? `-D ${line.slice(3)}` : []));
}
