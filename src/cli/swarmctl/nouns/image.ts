import { Option } from 'commander';

import { nodeName, OfferedNode_Answer, type OfferedNode } from '../../../api/index.js';
import { argv, commandLine, oneLine } from '../../../base/index.js';
import type { Report } from '../../../features/connection.js';
import { pushImage, type PushEvent } from '../../../features/images/client/push.js';
import { architectureOf } from '../../../features/images/client/receivers.js';
import { byteProgress } from '../byte-progress.js';
import { nodeNames } from '../names.js';
import { listOption, ReportedFailure, type Program, type World } from '../program.js';
import { resolveNode } from '../../../features/resolve.js';
import type { Session } from '../session.js';

const DEFAULT_ENGINE = 'unix:///var/run/docker.sock';

export function addImageCommands(program: Program, openEngine: World['openEngine']): void {
  const noun = program.noun('image', 'Distribute images from this machine’s engine');
  noun.command<{ readonly node?: readonly string[]; readonly engine?: string }>(
    {
      usage: 'push <image>',
      description: 'Copy a local image to nodes that lack it, without a registry',
      options: [
        listOption('--node <list>', 'only to these nodes (default: all that can receive images)'),
        new Option('--engine <url>', `the engine that has the image; $DOCKER_HOST (default: ${DEFAULT_ENGINE})`),
      ],
    },
    async (session, [name = ''], { node = [], engine }) => {
      // In the context default, the variable names the manager.
      const variable = session.flags.context === 'default' ? undefined : session.environment['DOCKER_HOST'];
      using source = openEngine(engine ?? (variable || DEFAULT_ENGINE));
      const nodes = await Promise.all(node.map((given) => resolveNode(session, given)));
      const report = pushProgress(session, name, (line) => session.print(line));
      const { exact, asked, hasFailed } = await pushImage(session, { name, nodes }, source, report);
      if (nodes.length === 0) await noteLeftOut(session, exact, asked);
      if (hasFailed) throw new ReportedFailure();
    },
  );
}

/** @param say gets a line for each node. */
export function pushProgress(session: Session, name: string, say: Session['print']): Report<PushEvent> {
  let showBytes = byteProgress(session, name);
  return async (event) => {
    if (event.kind === 'transfer') return showBytes(event);
    if ('node' in event) {
      const { kind, node, architectures } = event;
      const mismatch = `it is ${architectureOf(node)}, and the image is for ${architectures.join(' and ')}`;
      return kind === 'emulated'
        ? session.note(oneLine(`warning: ${nodeName(node)} runs the image only with emulation: ${mismatch}`))
        : say(oneLine(`${nodeName(node)}: skipped: ${mismatch}; if it emulates that, name it with --node`));
    }
    const names = await nodeNames(
      session,
      event.nodes.map(({ nodeId }) => nodeId),
    );
    const tell = (nodeId: string, text: string): Promise<void> => say(`${names.get(nodeId) ?? nodeId}: ${text}`);
    if (event.kind === 'sent') {
      for (const { nodeId, error } of event.nodes) await tell(nodeId, error || 'received');
      return;
    }
    if (event.nodes.length === 0) await session.note('no node can receive images: that needs swarmd --executor docker');
    const others = event.nodes.filter(({ answer }) => answer !== OfferedNode_Answer.READY);
    for (const node of others) await tell(node.nodeId, answerText(node));
    showBytes = byteProgress(session, `${name} to ${event.nodes.length - others.length} nodes`);
  };
}

function answerText({ answer, error }: OfferedNode): string {
  if (answer === OfferedNode_Answer.HAS_IMAGE) return 'has it already';
  return answer === OfferedNode_Answer.REFUSED ? error : 'did not answer in time';
}

async function noteLeftOut(session: Session, image: string, asked: readonly string[]): Promise<void> {
  const ids = new Set(asked);
  const { nodes } = await session.control.listNodes({}, session.call);
  const names = nodes.filter(({ id }) => !ids.has(id)).map(nodeName);
  if (names.length === 0) return;
  const remedy = `for a stock node: ${commandLine(argv`docker save ${image}`)} | ssh NODE docker load`;
  await session.note(oneLine(`not sent to ${names.sort().join(', ')}: stock, down or without Docker; ${remedy}`));
}
