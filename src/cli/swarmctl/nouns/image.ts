import { Option } from 'commander';

import { nodeName } from '../../../api/index.js';
import { argv, commandLine, oneLine } from '../../../base/index.js';
import { pushProgress, type PushWriter } from '../../../client/text/transfers.js';
import { pushImage } from '../../../features/images/client/push.js';
import { resolveNode } from '../../../features/resolve.js';
import { nodeNames } from '../names.js';
import { listOption, ReportedFailure, type Program, type World } from '../program.js';
import type { Session } from '../session.js';

const DEFAULT_ENGINE = 'unix:///var/run/docker.sock';

export function addImageCommands(program: Program, openEngine: World['openEngine']): void {
  const noun = program.noun('image', 'Distribute images from this machine’s engine');
  noun.command<{ readonly to?: readonly string[]; readonly engine?: string }>(
    {
      usage: 'push <image>',
      description: 'Copy a local image to nodes that lack it, without a registry',
      options: [
        listOption('--to <nodes>', 'only to these nodes (default: all that can receive images)'),
        new Option('--engine <url>', `the engine that has the image; $DOCKER_HOST (default: ${DEFAULT_ENGINE})`),
      ],
    },
    async (session, [name = ''], { to = [], engine }) => {
      // In the context default, the variable names the manager.
      const variable = session.flags.context === 'default' ? undefined : session.environment['DOCKER_HOST'];
      using source = openEngine(engine ?? (variable || DEFAULT_ENGINE));
      const nodes = await Promise.all(to.map((given) => resolveNode(session, given)));
      const report = pushProgress(pushWriter(session), name, (line) => session.print(line));
      const { exact, asked, hasFailed } = await pushImage(session, { name, nodes }, source, report);
      if (nodes.length === 0) await noteLeftOut(session, exact, asked);
      if (hasFailed) throw new ReportedFailure();
    },
  );
}

export function pushWriter(session: Session): PushWriter {
  return {
    note: (text) => session.report.note(text),
    notice: (notice) => session.report.notices([notice]),
    nodeNames: (ids) => nodeNames(session, ids),
    byteProgress: (what) => session.report.bytes(what),
  };
}

async function noteLeftOut(session: Session, image: string, asked: readonly string[]): Promise<void> {
  const ids = new Set(asked);
  const { nodes } = await session.control.listNodes({}, session.call);
  const names = nodes.filter(({ id }) => !ids.has(id)).map(nodeName);
  if (names.length === 0) return;
  const remedy = `for a stock node: ${commandLine(argv`docker save ${image}`)} | ssh NODE docker load`;
  await session.report.note(
    oneLine(`not sent to ${names.sort().join(', ')}: stock, down or without Docker; ${remedy}`),
  );
}
