import { CommanderError } from 'commander';

import { errorText } from '../../base/index.js';
import { commandTree } from '../command-tree.js';
import { completionScript, SHELLS } from '../swarmctl/completion.js';
import { createToken } from './create.js';
import { commandEngine } from './engine.js';
import { FatalError } from './flags.js';
import { serveHub } from './hub.js';
import { joinCluster } from './join.js';
import { listEngines } from './list.js';
import { LineLogger, logLevel, plainTime, type LogLevel } from './log-lines.js';
import { runManager } from './manage.js';
import { readManageOptions } from './manage-options.js';
import { commandIn, swarmArguments, swarmProgram, type GlobalFlags } from './program.js';
import type { SwarmWorld } from './world.js';

/** Commands that print results. Their errors go to standard error, not to the log. */
const ANSWERING = new Set(['create', 'list', 'engine', 'completion']);

/** Runs the command in the arguments. Returns the exit code. */
export async function runSwarm(given: readonly string[], world: SwarmWorld): Promise<number> {
  const { clock, environment } = world;
  const logger = (level: LogLevel): LineLogger => new LineLogger(level, { clock, write: world.write });
  const globals = (): LineLogger => logger(levelOf(program.opts<GlobalFlags>(), environment));
  const program = swarmProgram({
    create: (args, flags) => createToken(args, flags, world),
    list: (args, flags) => listEngines(args, flags, world),
    join: (args, flags) => joinCluster(args, flags, world, globals()),
    hub: (args, flags) => {
      if (args.length > 0) throw new FatalError("the `hub` command takes no arguments. See 'swarm hub --help'.");
      return serveHub(flags, world, globals());
    },
    manage: async (args, flags) => {
      const { debug = false, experimental = false } = program.opts<GlobalFlags>();
      const options = await readManageOptions(args, flags, world);
      await runManager(options, { isDebug: debug, isExperimental: experimental }, world, globals());
    },
    engine: (action, engine, flags) => commandEngine(action, engine, flags, world),
    completion: async ([given]) => {
      const shell = SHELLS.find((name) => name === given) ?? 'bash';
      world.write(completionScript(commandTree(program), shell));
    },
  });
  for (const command of [program, ...program.commands, ...program.commands.flatMap(({ commands }) => commands)]) {
    command.exitOverride().configureOutput({ writeOut: world.write, writeErr: () => undefined });
  }
  const name = commandIn(given, program).command?.name();
  try {
    if (given.length === 0) {
      program.outputHelp();
      return 0;
    }
    await program.parseAsync(swarmArguments(given, program), { from: 'user' });
    return 0;
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return 0;
    if (world.signal.aborted && !(error instanceof FatalError)) return 0;
    const text = error instanceof CommanderError ? usageText(error, name) : errorText(error);
    if (name === undefined || ANSWERING.has(name)) world.writeError(`${plainTime(clock.nowMs())} ${text}\n`);
    else logger('info').fatal(text);
    return 1;
  }
}

function levelOf({ debug, logLevel: given }: GlobalFlags, environment: SwarmWorld['environment']): LogLevel {
  if (given !== undefined) {
    const level = logLevel(given);
    if (level !== undefined) return level;
    throw new FatalError(
      `--log-level: ${JSON.stringify(given)} is not one of debug, info, warn, error, fatal and panic`,
    );
  }
  return debug === true || /^(1|t|true)$/i.test(environment['DEBUG'] ?? '') ? 'debug' : 'info';
}

function usageText({ code, message: text }: CommanderError, command: string | undefined): string {
  const message = code === 'commander.help' ? 'a command is missing' : text;
  return `${message.replace(/^error: |\.$/g, '')}. See 'swarm ${command === undefined ? '' : `${command} `}--help'.`;
}
