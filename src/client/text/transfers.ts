import { nodeName, OfferedNode_Answer, warningNotice, type Notice, type OfferedNode } from '../../api/index.js';
import { humanSize, oneLine, type Clock } from '../../base/index.js';
import type { Report } from '../../features/connection.js';
import type { PushEvent } from '../../features/images/client/push.js';
import { architectureOf } from '../../features/images/client/receivers.js';
import type { TransferEvent } from '../../features/transfer.js';

const LOG_PERIOD_MS = 10_000;

export interface PushWriter {
  readonly note: (text: string) => Promise<void>;
  readonly notice: (notice: Notice) => Promise<void>;
  /** For what is routine. Default: `note`. */
  readonly detail?: (text: string) => Promise<void>;
  nodeNames(ids: readonly string[]): Promise<ReadonlyMap<string, string>>;
  byteProgress(what: string): Report<TransferEvent>;
}

/** Shows at most one line per period. */
export function transferLines(clock: Clock, what: string, show: Report<string>): Report<TransferEvent> {
  let startMs = 0;
  let shownMs = 0;
  return async ({ bytes, isOver }) => {
    if (bytes === 0) startMs = shownMs = clock.monotonicMs();
    if (isOver || clock.monotonicMs() - shownMs < LOG_PERIOD_MS) return;
    shownMs = clock.monotonicMs();
    const rate = humanSize(BigInt(Math.round((bytes * 1_000) / (shownMs - startMs))));
    await show(`${what}: ${humanSize(BigInt(bytes))}, ${rate}/s`);
  };
}

/** @param say gets a line for each node. */
export function pushProgress(
  writer: PushWriter,
  name: string,
  say: (line: string, isRoutine?: boolean) => Promise<void>,
): Report<PushEvent> {
  let showBytes = writer.byteProgress(name);
  return async (event) => {
    if (event.kind === 'transfer') return showBytes(event);
    if ('node' in event) {
      const { kind, node, architectures } = event;
      const mismatch = `it is ${architectureOf(node)}, and the image is for ${architectures.join(' and ')}`;
      return kind === 'emulated'
        ? writer.notice(warningNotice(oneLine(`${nodeName(node)} runs the image only with emulation: ${mismatch}`)))
        : say(oneLine(`${nodeName(node)}: skipped: ${mismatch}; if it emulates that, name it with --to`));
    }
    const names = await writer.nodeNames(event.nodes.map(({ nodeId }) => nodeId));
    const tell = (nodeId: string, text: string, isRoutine: boolean) =>
      say(`${names.get(nodeId) ?? nodeId}: ${text}`, isRoutine);
    if (event.kind === 'sent') {
      for (const { nodeId, error } of event.nodes) await tell(nodeId, error || 'received', error === '');
      return;
    }
    if (event.nodes.length === 0) await writer.note('no node can receive images: that needs swarmd --executor docker');
    const others = event.nodes.filter(({ answer }) => answer !== OfferedNode_Answer.READY);
    for (const node of others) await tell(node.nodeId, answerText(node), node.answer === OfferedNode_Answer.HAS_IMAGE);
    showBytes = writer.byteProgress(`${name} to ${event.nodes.length - others.length} nodes`);
  };
}

function answerText({ answer, error }: OfferedNode): string {
  if (answer === OfferedNode_Answer.HAS_IMAGE) return 'has it already';
  return answer === OfferedNode_Answer.REFUSED ? error : 'did not answer in time';
}
