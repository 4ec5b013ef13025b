import { Option } from 'commander';

import { durationFromMs } from '../../../api/index.js';
import { Code, isSwarmError, sleep, SwarmError } from '../../../base/index.js';
import { CONTEXT_MARK } from '../../../dashboard/model/text.js';
import { DEFAULT_SOCKET } from '../../../features/manager-address.js';
import type { Program, World } from '../program.js';
import { renderJson } from '../render/json.js';
import type { Session } from '../session.js';
import { parseInteger } from '../values/amounts.js';
import { parseMilliseconds } from '../values/duration.js';

const PORT_MAX = 65_535;

/** Anybody who can open the control socket may do everything, until the command ends. */
const OWNER = { name: 'the user of the control socket', role: 'admin', forMs: Number.POSITIVE_INFINITY } as const;

interface DashboardFlags {
  readonly port?: string;
}

interface LinkFlags {
  readonly role: 'view' | 'operate' | 'admin';
  readonly isRoleGiven?: boolean;
  readonly for: string;
}

export function addDashboardCommands(program: Program, web: World['web']): void {
  const noun = program.noun('dashboard', 'The swarm in a browser: what is wrong, why, and what to do');
  noun.command<DashboardFlags>(
    {
      usage: 'open',
      isDefault: true,
      description: 'Serve the dashboard to this machine until Ctrl-C (the default command)',
      options: [new Option('--port <port>', 'port on 127.0.0.1 (default: any free one)')],
    },
    (session, _args, flags) => serve(session, web, flags),
  );
  noun.command<LinkFlags>(
    {
      usage: 'link <name>',
      description: 'Create a login link for swarmd --listen-dashboard; the name appears in the log',
      options: [
        new Option(
          '--role <role>',
          'view: read-only; operate: also changes; admin: also terminals; a user keeps its own role',
        )
          .choices(['view', 'operate', 'admin'])
          .default('view')
          .implies({ isRoleGiven: true }),
        new Option('--for <duration>', 'how long the login lasts').default('12h'),
      ],
    },
    async (session, [name = ''], flags) => {
      const forMs = parseMilliseconds('--for', flags.for);
      const role = flags.isRoleGiven === true ? flags.role : '';
      const request = { name, role, operate: role === 'operate' || role === 'admin', session: durationFromMs(forMs) };
      const { url } = await session.operator.createDashboardLink(request, session.call).catch(withRemedy);
      await session.print(session.flags.json ? renderJson({ url }) : url);
    },
  );
}

function withRemedy(error: unknown): never {
  if (!isSwarmError(error, Code.UNIMPLEMENTED)) throw error;
  const message = `this manager runs stock Docker, which serves no dashboard: run swarmctl dashboard`;
  throw new SwarmError(error.code, message, { cause: error });
}

async function serve(session: Session, web: World['web'], { port: given }: DashboardFlags): Promise<void> {
  const port = given === undefined ? 0 : parseInteger('--port', given, 1, PORT_MAX);
  await checkManager(session);
  const { socket, context } = session.flags;
  const place = context === undefined ? socket : `${CONTEXT_MARK}${context}`;
  await using dashboard = await web.openDashboard(port, session, place === DEFAULT_SOCKET ? undefined : place);
  const link = (): string => `http://127.0.0.1:${dashboard.port}${dashboard.newLink(OWNER)}`;
  const { isInputTyped } = session.terminal;
  const hint = isInputTyped ? 'Enter prints another link, Ctrl-C ends the dashboard.' : 'Ctrl-C ends the dashboard.';
  await session.print(`Open this link; it works once, within 5 minutes:\n\n  ${link()}\n\n${hint}`);
  for (let isTyping = isInputTyped; !session.signal.aborted; ) {
    if (!isTyping) await sleep(session.clock, 60_000, session.signal).catch(() => undefined);
    else {
      // Ctrl-D ends the input, not the dashboard.
      isTyping = await isEntered(session);
      if (isTyping) await session.print(`  ${link()}\n`);
    }
  }
}

/** Ends the command with the usual error if there is no manager, or none for an admin. A stock one lacks this call. */
async function checkManager({ operator, call }: Session): Promise<void> {
  await operator.examine({}, call).catch((error: unknown) => {
    if (isSwarmError(error, Code.PERMISSION_DENIED)) {
      const remedy = 'for other roles, an admin can run: swarmctl dashboard link USER';
      throw new SwarmError(error.code, `this command needs a user with the role admin; ${remedy}`, { cause: error });
    }
    if (isSwarmError(error, Code.UNAVAILABLE) || isSwarmError(error, Code.FAILED_PRECONDITION)) throw error;
  });
}

async function isEntered({ terminal, signal }: Session): Promise<boolean> {
  try {
    await terminal.readHidden('', signal);
    return true;
  } catch {
    return false;
  }
}
