import { Option } from 'commander';

import { explainStockLeader, RegistryLoginSchema } from '../../../api/index.js';
import { decodeText } from '../../../base/index.js';
import { registryPrefix, TOKEN_USERNAME } from '../../../features/logins/model/index.js';
import { forEach } from '../each.js';
import type { Program } from '../program.js';
import { ago } from '../render/human.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';

/** Space for the longest password in UTF-16. */
const INPUT_BYTES_MAX = 64 * 1024;

const COLUMNS: readonly Column[] = [
  { title: 'Prefix', weight: 9 },
  { title: 'Username', weight: 5 },
  { title: 'Helper', weight: 4 },
  { title: 'Services', weight: 3 },
  { title: 'Updated', weight: 1 },
  { title: 'Last Error', weight: 8, widthMin: 30 },
];

interface LoginFlags {
  readonly username?: string;
  readonly passwordStdin?: boolean;
  readonly identityToken?: boolean;
  readonly helper?: string;
}

const explain = explainStockLeader('keep registry logins');

export function addRegistryCommands(program: Program): void {
  const noun = program.noun('registry', 'Manage the registry logins that nodes use to pull images');
  const options = [
    new Option('-u, --username <name>', 'registry username; prompts for the password'),
    new Option('--password-stdin', 'read the password from standard input'),
    new Option('--identity-token', 'the password is an identity token, which has no account').conflicts('username'),
    new Option('--helper <name>', 'get and renew tokens with docker-credential-NAME on the managers').conflicts([
      'username',
      'passwordStdin',
      'identityToken',
    ]),
  ];
  noun.command(
    { usage: 'login <prefix>', description: 'Set the login for a registry, or for a path in it', options },
    login,
  );
  const quiet = new Option('-q, --quiet', 'only print prefixes');
  noun.command(
    { usage: 'ls', aliases: ['list'], description: 'List logins, without passwords', options: [quiet] },
    list,
  );
  noun.command({ usage: 'logout <prefix...>', aliases: ['rm'], description: 'Remove logins' }, (session, prefixes) =>
    forEach(session, prefixes, async (prefix) => {
      const removed = await session.registries.removeLogin({ prefix }, session.call).catch(explain);
      await session.print(removed.prefix);
    }),
  );
}

async function login(session: Session, [given = '']: readonly string[], flags: LoginFlags): Promise<void> {
  const prefix = registryPrefix(given);
  const { helper = '', username = flags.identityToken === true ? TOKEN_USERNAME : '' } = flags;
  if (helper === '' && username === '') throw new UsageError('give --username NAME, --identity-token or --helper NAME');
  const password = helper === '' ? await readPassword(session, flags) : '';
  const request = { prefix, username, password, helper };
  const { warnings } = await session.registries.setLogin(request, session.call).catch(explain);
  await session.print(prefix);
  session.report.warnOfEach(warnings);
  await session.report.note('Stored. The next pull shows whether the registry accepts it.');
}

async function readPassword({ terminal, signal }: Session, { passwordStdin }: LoginFlags): Promise<string> {
  if (terminal.isInputTyped) return await terminal.readHidden('Password: ', signal);
  if (passwordStdin !== true)
    throw new UsageError('no terminal to ask for the password: pipe it in, with --password-stdin');
  return decodeText(await terminal.readInput(INPUT_BYTES_MAX), '--password-stdin').replace(/[\r\n]+$/, '');
}

async function list(session: Session, _args: readonly string[], flags: { readonly quiet?: boolean }): Promise<void> {
  const { logins } = await session.registries.listLogins({}, session.call).catch(explain);
  const objects = logins.map((each) => ({ ...each, id: each.prefix }));
  const rows = async () =>
    logins.map(({ prefix, username, helper, services, updatedAt, lastError }) => [
      prefix,
      username,
      helper,
      `${services.length}`,
      ago(updatedAt, session.clock.nowMs()),
      lastError,
    ]);
  await session.printList({ schema: RegistryLoginSchema, objects, columns: COLUMNS, rows }, flags.quiet === true);
}
