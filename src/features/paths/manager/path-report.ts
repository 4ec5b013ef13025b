import { type Finding, type Paths, type UncheckedNodes } from '../../../api/index.js';
import { Code, errorText, isSwarmError } from '../../../base/index.js';
import type { RpcClient } from '../../../rpc/index.js';
import { findingFrom } from '../../findings/manager/index.js';
import { named } from '../../operator/manager/index.js';

/** Enough for the check in progress and for the next one, even if both lose packets. */
const CHECK_TIMEOUT_MS = 30_000;

const WAYS = 'Inbound and outbound paths of nodes';

interface Coverage {
  /** The number that were checked in full. Two nodes have two paths, and four ways. */
  readonly checked: number;
  readonly summary: string;
  /** Each names nodes and a reason. */
  readonly unchecked: readonly string[];
}

export interface PathReport extends Coverage {
  /** The ways into and out of each node's networks. */
  readonly ways: Coverage;
  /** Absent if there was no check. */
  readonly findings?: readonly Finding[];
}

/** Has the leader check the paths between nodes. If it cannot, the summary says why. */
export async function checkPaths(paths: RpcClient<typeof Paths>, signal: AbortSignal): Promise<PathReport> {
  try {
    const {
      nodes,
      checked,
      unchecked,
      ways = { checked: 0, unchecked: [] },
      findings,
    } = await paths.checkPaths({}, { signal, timeoutMs: CHECK_TIMEOUT_MS });
    return {
      checked,
      summary: `Paths between nodes: ${nodes === 1 ? 'none, with one node' : `${checked} of ${nodes * (nodes - 1)} checked`}.`,
      unchecked: unchecked.map(gapWords),
      ways: {
        checked: ways.checked,
        summary: `${WAYS}: ${ways.checked} of ${2 * nodes} checked.`,
        unchecked: ways.unchecked.map(gapWords),
      },
      findings: findings.map(findingFrom),
    };
  } catch (error) {
    signal.throwIfAborted();
    const isUnknown = isSwarmError(error, Code.UNIMPLEMENTED);
    return noPathCheck(isUnknown ? 'this manager or the leader runs stock Docker' : errorText(error));
  }
}

export function noPathCheck(reason: string): PathReport {
  return { ...noCheck('Paths between nodes', reason), ways: noCheck(WAYS, 'the same reason') };
}

function noCheck(what: string, reason: string): Coverage {
  return { checked: 0, summary: `${what} are not checked: ${reason}.`, unchecked: [] };
}

function gapWords({ names, total, reason }: UncheckedNodes): string {
  return `${named(names, total)}: ${reason}`;
}
