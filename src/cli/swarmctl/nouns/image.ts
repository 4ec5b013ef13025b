import { Option } from 'commander';

import { pushImage } from '../../../features/images/client/push.js';
import { listOption, type Program, type World } from '../program.js';

const DEFAULT_ENGINE = 'unix:///var/run/docker.sock';

export function addImageCommands(program: Program, openEngine: World['openEngine']): void {
  const noun = program.noun('image', 'Images of this machine’s engine');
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
      await pushImage(session, name, node, source);
    },
  );
}
