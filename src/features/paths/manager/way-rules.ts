import { limitSteps, stepsOf, type ReportProbesRequest, type WayResult } from '../../../api/index.js';
import { argv, remedy } from '../../../base/index.js';
import type { Diagnosis } from '../../operator/manager/index.js';
import { IPV6_LABEL } from '../../ports/model/index.js';

/** The most findings of each code: enough to act on. */
const FINDINGS_MAX = 50;
const LETTERS_MAX = 400;

/** A node's report on its inbound and outbound path. */
export interface WayAnswer {
  readonly id: string;
  readonly name: string;
  /** Why there is no report. */
  readonly obstacle: string | undefined;
  readonly answer:
    | (Pick<ReportProbesRequest, 'ways' | 'bypassesFirewall'> & { readonly leavesIpv6Open?: boolean })
    | undefined;
}

export function isWayFinding({ code }: Pick<Diagnosis, 'code'>): boolean {
  return code === 'way-closed' || code === 'firewall-bypassed' || code === 'ipv6-unfiltered';
}

export function wayFindings(answers: readonly WayAnswer[]): readonly Diagnosis[] {
  const closed = answers.flatMap((node) =>
    waysOf(node).flatMap((result) => (result.state === 'closed' ? closedWay(node, result) : [])),
  );
  const bypassed = answers.filter(({ answer }) => answer?.bypassesFirewall === true).map(bypassedFirewall);
  const unfiltered = answers.filter(({ answer }) => answer?.leavesIpv6Open === true).map(unfilteredIpv6);
  return [closed, bypassed, unfiltered].flatMap((findings) => findings.slice(0, FINDINGS_MAX));
}

/** The number of ways with a verdict, and the nodes that have others. Each node has two ways. */
export function wayCoverage(answers: readonly WayAnswer[]) {
  const checked = answers.flatMap(waysOf).filter(({ state }) => state === 'open' || state === 'closed').length;
  const gaps = answers.flatMap((node) => gapsOf(node).map((reason) => ({ name: node.name, reason })));
  return { checked, gaps };
}

function gapsOf(node: WayAnswer): readonly string[] {
  if (node.obstacle !== undefined) return [node.obstacle.slice(0, LETTERS_MAX)];
  const unknown = waysOf(node).filter(({ state }) => state !== 'open' && state !== 'closed');
  return Array.from(
    Map.groupBy(unknown, ({ reason }) => reason.slice(0, LETTERS_MAX)),
    ([reason, [first, second]]) => (second === undefined ? `the way ${first?.way}: ${reason}` : reason),
  );
}

function waysOf({ answer }: WayAnswer): readonly WayResult[] {
  return ['in', 'out'].flatMap((wanted) => answer?.ways.find(({ way }) => way === wanted) ?? []);
}

function closedWay({ id, name }: WayAnswer, { way, reason, remedy: advice, steps: given }: WayResult): Diagnosis {
  const steps = stepsOf({ remedy: advice.slice(0, LETTERS_MAX), steps: limitSteps(given) });
  const onNode = steps.map((step, at) => (at === 0 ? { ...step, sentence: `on ${name}, ${step.sentence}` } : step));
  return {
    severity: 'warning',
    code: 'way-closed',
    subject: name,
    nodeId: id,
    detail: way,
    what:
      way === 'in'
        ? `requests from other machines do not reach the published ports of node ${name}`
        : `requests from containers on node ${name} do not reach the outside`,
    why: reason.slice(0, LETTERS_MAX),
    ...remedy({ steps: onNode }),
  };
}

function bypassedFirewall({ id, name }: WayAnswer): Diagnosis {
  return {
    severity: 'note',
    code: 'firewall-bypassed',
    subject: name,
    nodeId: id,
    what: `published ports on node ${name} are open in spite of its rules in FORWARD`,
    why: 'its engine does not use iptables, but swarmd lets published ports pass there anyway',
    ...remedy(
      `to filter them, run on ${name}:`,
      argv`iptables -N DOCKER-USER`,
      'and put your rules or a jump to them into that chain',
    ),
  };
}

function unfilteredIpv6({ id, name }: WayAnswer): Diagnosis {
  return {
    severity: 'note',
    code: 'ipv6-unfiltered',
    subject: name,
    nodeId: id,
    what: `IPv6 clients reach published ports on node ${name} in spite of its rules in DOCKER-USER`,
    why: `a service has the label ${IPV6_LABEL}, and its IPv6 clients pass only the chain INPUT of ip6tables, which is empty`,
    ...remedy(
      `if these rules should keep them out too, add such rules on ${name}, as with`,
      argv`ip6tables -A INPUT -p tcp --dport PORT -j REJECT`,
    ),
  };
}
