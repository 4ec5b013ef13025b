import { Option } from 'commander';

import { nameOf, TaskState, taskState, type Task } from '../../../api/index.js';
import { argv, commandLine, errorText, oneLine, refusal } from '../../../base/index.js';
import { openTask, type Tunnel } from '../../../rpc/index.js';
import { replicasOf } from '../../../specs/replicas.js';
import { isStopped } from '../../../specs/stops.js';
import type { Noun } from '../program.js';
import { renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { parseCount } from '../values/amounts.js';
import { readServices, serviceIn } from './stack-daily.js';
import { COPY_OPTIONS, EXEC_OPTIONS, execIn, wordsOf, type ExecFlags } from './task-access.js';
import type { CopyFlags } from './task-copy.js';

const PORT_MAX = 65_535;

interface IndexFlag {
  readonly index?: string | undefined;
}

interface Target extends IndexFlag {
  readonly stack: string;
  readonly name: string;
}

const indexOption = (usual = 'the first one that runs'): Option =>
  new Option('--index <number>', `number of the replica (default: ${usual})`);

/** Adds `stack exec`, `cp` and `port-forward`. */
export function addStackAccessCommands(noun: Noun): void {
  noun.command<ExecFlags & IndexFlag>(
    {
      usage: 'exec <stack> <service> [command...]',
      description: 'Run a command (default: sh) in a running container of a service, and exit with its code',
      endsWithCommand: true,
      options: [...EXEC_OPTIONS(), indexOption()],
    },
    (session, [stack = '', name = '', ...words], flags) => {
      const example = 'the stack, as in swarmctl stack exec -u root shop web sh';
      wordsOf([name], example);
      const find = async () => (await tasksOf(session, { stack, name, index: flags.index }, 'running'))[0];
      return execIn(session, find, wordsOf(words, example), flags);
    },
  );
  noun.command<CopyFlags & IndexFlag>(
    {
      usage: 'cp <stack> <source> <target>',
      description: 'Copy a file or folder from or to SERVICE:PATH; - is a tar archive on standard input or output',
      options: [...COPY_OPTIONS(), indexOption('from the first one, and to all that run')],
    },
    async (session, [stack = '', ...operands], flags) =>
      (await import('./task-copy.js')).copy(session, operands, flags, {
        noun: 'service',
        example: 'web',
        // What is copied into a container that has ended would be lost, because none starts again.
        find: (name, isSource) => tasksOf(session, { stack, name, index: flags.index }, isSource ? 'any' : 'running'),
      }),
  );
  noun.command<IndexFlag>(
    {
      usage: 'port-forward <stack> <service> <port>',
      description: 'Forward a TCP port of 127.0.0.1 to a service, until Ctrl-C; the port is PORT or LOCAL_PORT:PORT',
      options: [indexOption()],
    },
    (session, [stack = '', name = '', ports = ''], { index }) => forward(session, { stack, name, index }, ports),
  );
}

async function forward(session: Session, target: Target, ports: string): Promise<void> {
  const [, given, remote] = /^(?:(\d*):)?(\d+)$/.exec(ports) ?? [];
  const localPort = Number(given ?? remote);
  const port = Number(remote);
  if (!(port >= 1 && port <= PORT_MAX && localPort <= PORT_MAX)) {
    throw new UsageError(`${ports}: must be a TCP port, or LOCAL_PORT:PORT, as in 5432 or 15432:5432`);
  }
  // Each connection looks for the task again, so the command outlives a deployment.
  const connect = async (signal: AbortSignal): Promise<Tunnel> =>
    openTask(
      session.tunnels,
      (await tasksOf(session, target, 'running'))[0].id,
      { case: 'connect', value: port },
      signal,
    );
  // A refusal should end the command, and not only the first connection.
  (await connect(session.signal))[Symbol.dispose]();
  const { forwardPort } = await import('../../../platform/sockets/port-forward.js');
  const onListening = (address: string): Promise<void> =>
    session.print(
      session.flags.json
        ? renderJson({ address })
        : `forwarding ${address} to port ${port} of ${target.name}; Ctrl-C ends it\n`,
    );
  const onFailure = (error: unknown) =>
    session.report.note(`swarmctl: a connection failed: ${oneLine(errorText(error))}`);
  await forwardPort(localPort, { connect, onListening, onFailure }, session.signal);
}

/** @param wanted with `any`, the last task that had a container stands in for a running one. */
async function tasksOf(
  session: Session,
  { stack, name, index }: Target,
  wanted: 'running' | 'any',
): Promise<readonly [Task, ...Task[]]> {
  const number = index === undefined ? undefined : Number(parseCount('--index', index));
  const service = serviceIn((await readServices(session, stack)).services, stack, name);
  const { tasks } = await session.control.listTasks({ filters: { serviceIds: [service.id] } }, session.call);
  const hasSlots = service.spec?.mode.case === 'replicated';
  const replicas = replicasOf(service, tasks)
    .toSorted((a, b) => a.key.localeCompare(b.key, 'en', { numeric: true }))
    .filter(({ key }, at) => number === undefined || number === (hasSlots ? Number(key) : at + 1));
  const hasStarted = (task: Task): boolean => taskState(task) >= TaskState.STARTING;
  const [first, ...others] = replicas.flatMap(({ running }) => running ?? []);
  const found =
    first ?? replicas.flatMap((replica) => (wanted === 'any' ? replica.tasks : replica.live)).find(hasStarted);
  if (found !== undefined) return [found, ...others];
  const run = commandLine(argv`swarmctl stack run ${stack} ${name} COMMAND`, session.command);
  const problem = isStopped(service)
    ? `is stopped: start it with ${commandLine(argv`swarmctl stack start ${stack} ${name}`, session.command)}`
    : `has no running ${number === undefined ? 'task' : `replica ${number}`}: see ${commandLine(argv`swarmctl stack ps ${stack}`, session.command)}`;
  throw refusal(`service ${nameOf(service)} ${problem}, or use a new container with ${run}`);
}
