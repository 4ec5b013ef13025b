import {
  CheckPathsResponseSchema,
  create,
  nodeName,
  NodeStatus_State,
  Paths,
  ProbeOrderSchema,
  type CheckPathsResponse,
  type ExamineResponse,
  type Finding,
  type Node,
  type ReportProbesRequest,
} from '../../../api/index.js';
import { Code, newId, orAborted, SwarmError, WakeUp, type Component, type Random } from '../../../base/index.js';
import { AwaitedReports, type AgentRequests } from '../../../manager/agent-requests/index.js';
import { bindService, callingNode, type BoundService } from '../../../rpc/index.js';
import { by, type ReconcilerDeps } from '../../../store/index.js';
import { findingFrom, findingsResponse, identified, listed } from '../../findings/manager/index.js';
import type { Fault } from './path-plan.js';
import { lossFindings, pathFindings } from './path-rules.js';
import { PathSurvey, type AskNode } from './path-survey.js';
import { isWayFinding, wayCoverage, wayFindings, type WayAnswer } from './way-rules.js';

/** The most nodes in one check. In a larger swarm, the next check covers other nodes if this one finds no fault. */
const NODES_MAX = 250;
const NAMES_MAX = 20;
/** A node that needs longer for an answer is left out. */
const ANSWER_TIMEOUT_MS = 4_000;
/**
 * These keep each message below about 1,000 bytes. A larger one could get stuck on the faulty link that the check looks
 * for, and block the node's session.
 */
const PROBES_AT_ONCE = 10;
const ID_LETTERS = 6;
/** The pause between checks while there is a finding. */
const REPEAT_MS = 30_000;
/**
 * How often the inbound and outbound paths of all nodes are tested. Each test starts about a dozen programs on a node.
 */
const WAYS_PERIOD_MS = 15 * 60_000;
const NO_ANSWER = 'no answer in time';

interface PathChecksDeps extends Pick<ReconcilerDeps, 'store' | 'clock'> {
  readonly random: Random;
  readonly agents: Pick<AgentRequests, 'listener'>;
}

/**
 * Checks the paths between nodes, and each node's inbound and outbound path, which the protocol calls its ways. It does
 * so on request, and again until faults are fixed. The ways are also checked periodically. Only the leader runs it.
 */
export class PathChecks implements Component {
  findings: readonly Finding[] = [];
  #faults: readonly Fault[] = [];
  /** The next check begins with the node after this id. */
  #lastId = '';
  #isRunning = false;
  /** Shared by all who wait for the next check. It has no result if the leadership ends. */
  #next: PromiseWithResolvers<CheckPathsResponse | undefined> | undefined;
  readonly #asked = new WakeUp();
  readonly #answers = new AwaitedReports<ReportProbesRequest>();

  constructor(private readonly deps: PathChecksDeps) {}

  service(): BoundService {
    return bindService(Paths, {
      checkPaths: async (_request, { signal }) => {
        const response = this.#isRunning ? await orAborted(this.#request(), signal) : undefined;
        if (response === undefined) throw new SwarmError(Code.UNAVAILABLE, 'the leader is changing: try again');
        return response;
      },
      reportProbes: async (answer, context) => {
        this.#answers.take(callingNode(context), answer.orderId, answer);
        return {};
      },
    });
  }

  /** A follower copies the findings of its leader. If it becomes the leader, it continues with them. */
  follow({ self, members }: ExamineResponse): void {
    const leader = members.find(({ raftId }) => raftId === self?.leaderId);
    if (leader?.error !== '' || this.#isRunning) return;
    this.findings = leader.examination?.pathFindings.map(findingFrom) ?? [];
    this.#faults = [];
  }

  async run(signal: AbortSignal): Promise<void> {
    const { clock } = this.deps;
    let callers = this.#next;
    this.#isRunning = true;
    try {
      for (let waysAtMs = clock.monotonicMs() + WAYS_PERIOD_MS; ; ) {
        const repeatAtMs = this.findings.some(isRepeated) ? clock.monotonicMs() + REPEAT_MS : Infinity;
        await this.#asked.waitUntil(clock, Math.min(repeatAtMs, waysAtMs), signal);
        callers = this.#next;
        this.#next = undefined;
        const isWanted = callers !== undefined || this.findings.some((one) => isRepeated(one) && !isWayFinding(one));
        const paths = isWanted ? await this.#check(signal) : undefined;
        const takesAll = callers !== undefined || clock.monotonicMs() >= waysAtMs;
        if (takesAll) waysAtMs = clock.monotonicMs() + WAYS_PERIOD_MS;
        const ways = await this.#checkWays(takesAll, signal);
        const { findings } = findingsResponse(this.findings);
        callers?.resolve(create(CheckPathsResponseSchema, { ...paths, ways, findings }));
      }
    } catch (error) {
      if (!signal.aborted) throw error;
    } finally {
      for (const waiting of [callers, this.#next]) waiting?.resolve(undefined);
      this.#isRunning = false;
      this.#next = undefined;
    }
  }

  #request(): Promise<CheckPathsResponse | undefined> {
    if (this.#next === undefined) this.#asked.notify();
    return (this.#next ??= Promise.withResolvers()).promise;
  }

  async #check(signal: AbortSignal) {
    const { store, clock, random } = this.deps;
    const nodes = store
      .view((tx) => tx.find('node', by.all()))
      .map((node) => ({ id: node.id, name: nodeName(node), obstacle: this.#obstacleOf(node) }))
      .sort((a, b) => Number(a.id <= this.#lastId) - Number(b.id <= this.#lastId) || (a.id < b.id ? -1 : 1));
    if (nodes.length === 1) {
      this.findings = this.findings.filter(isWayFinding);
      this.#faults = [];
      return { nodes: 1 };
    }
    const able = nodes.filter(({ obstacle }) => obstacle === undefined);
    const later = new Set(able.splice(NODES_MAX));
    const survey = new PathSurvey(newId(random).slice(0, ID_LETTERS), (...order) => this.#ask(order, signal));
    const { faults, losses, checked, unchecked } = await survey.run(able, this.#faults);
    const diagnoses = store.view((tx) => pathFindings(faults, tx.find('network', by.all()), tx.find('node', by.all())));
    const found = identified([...diagnoses, ...lossFindings(losses)], clock.nowMs());
    this.findings = listed([...found, ...this.findings.filter(isWayFinding)], this.findings);
    this.#faults = faults;
    if (later.size > 0 && diagnoses.length === 0) this.#lastId = able.at(-1)?.id ?? '';
    const gaps = nodes.map((node) => ({
      name: node.name,
      reason: later.has(node)
        ? `one check covers ${NODES_MAX} nodes; if it finds nothing, the next covers others`
        : (node.obstacle ?? unchecked.get(node.id) ?? ''),
    }));
    return { nodes: nodes.length, checked, unchecked: byReason(gaps.filter(({ reason }) => reason !== '')) };
  }

  /** Asks all nodes, or those with a closed way. The findings of a node stay until it answers, is down or is gone. */
  async #checkWays(takesAll: boolean, signal: AbortSignal) {
    const { store, clock } = this.deps;
    const closed = new Set(this.findings.flatMap(({ code, nodeId }) => (code === 'way-closed' ? [nodeId] : [])));
    const nodes = store.view((tx) => tx.find('node', by.all()));
    const answers = await Promise.all(
      nodes.filter(({ id }) => takesAll || closed.has(id)).map((node) => this.#askWays(node, signal)),
    );
    const silent = new Set(nodes.filter(({ status }) => status?.state !== NodeStatus_State.DOWN).map(({ id }) => id));
    for (const { id, answer } of answers) if (answer !== undefined) silent.delete(id);
    const kept = this.findings.filter((one) => !isWayFinding(one) || silent.has(one.nodeId ?? ''));
    this.findings = listed([...kept, ...identified(wayFindings(answers), clock.nowMs())], this.findings);
    const { checked, gaps } = wayCoverage(answers);
    return { checked, unchecked: byReason(gaps) };
  }

  async #askWays(node: Node, signal: AbortSignal): Promise<WayAnswer> {
    const { id } = node;
    const obstacle = this.#obstacleOf(node);
    const name = node.description?.hostname || id;
    const answer = obstacle === undefined ? await this.#ask([id, 'ways', []], signal) : undefined;
    if (answer === undefined) return { id, name, answer, obstacle: obstacle ?? NO_ANSWER };
    return {
      id,
      name,
      answer,
      obstacle: answer.ways.length > 0 ? undefined : answer.obstacle,
    };
  }

  #obstacleOf({ id, status }: Node): string | undefined {
    const { agents } = this.deps;
    if (status?.state === NodeStatus_State.DOWN) return 'down';
    if (agents.listener(id, 'takesProbes') !== undefined) return undefined;
    // A node with a known fault stays in the check while it reconnects, so that the fault is kept.
    if (this.#faults.some(({ from, to }) => from.id === id || to.id === id)) return undefined;
    if (status?.state !== NodeStatus_State.READY) return 'not ready';
    return 'stock Docker, or a swarmd that is not connected';
  }

  async #ask([nodeId, step, probes]: Parameters<AskNode>, signal: AbortSignal): ReturnType<AskNode> {
    const { agents, clock, random } = this.deps;
    const listener = agents.listener(nodeId, 'takesProbes');
    if (listener === undefined) return undefined;
    const id = newId(random);
    for (let end = PROBES_AT_ONCE; ; end += PROBES_AT_ONCE) {
      const hasMore = end < probes.length;
      const value = create(ProbeOrderSchema, { id, step, probes: probes.slice(end - PROBES_AT_ONCE, end), hasMore });
      const question = { id, request: { case: 'probeOrder', value }, timeoutMs: ANSWER_TIMEOUT_MS } as const;
      const answer = await this.#answers.ask(listener, question, clock, signal);
      if (answer === undefined || !hasMore) return answer;
    }
  }
}

/** Whether a finding is checked again until it is gone. A bypassed firewall is not, because it may stay so forever. */
function isRepeated({ code }: Finding): boolean {
  return code !== 'firewall-bypassed' && code !== 'ipv6-unfiltered';
}

function byReason(gaps: readonly { readonly name: string; readonly reason: string }[]) {
  return Array.from(
    Map.groupBy(gaps, ({ reason }) => reason),
    ([reason, all]) => {
      const names = all.map(({ name }) => name).sort();
      return { reason, names: names.slice(0, NAMES_MAX), total: names.length };
    },
  );
}
