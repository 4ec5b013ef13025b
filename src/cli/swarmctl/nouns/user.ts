import { Option } from 'commander';

import {
  explainStockLeader,
  minuteText,
  msFromTimestamp,
  UserSchema,
  type User,
  type UserChange,
} from '../../../api/index.js';
import { humanSize, shellWord } from '../../../base/index.js';
import { GRANT_FLAGS, GRANT_LISTS, granted, USER_ROLES, type GrantList } from '../../../features/users/model/index.js';
import { forEach } from '../each.js';
import { listOption, type BackupFiles, type Program } from '../program.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';
import { UsageError } from '../usage-error.js';
import { writeUserFiles } from '../user-files.js';
import { parseSize } from '../values/amounts.js';

const MEANINGS: Readonly<Record<GrantList, string>> = {
  stacks: 'stacks that the user may change',
  ports: 'ports that the user may publish, such as 80,8000-8099',
  networks: 'networks outside its stacks that it may join',
  secrets: 'secrets outside its stacks that it may use',
  configs: 'configs outside its stacks that it may use',
  volumes: 'volumes outside its stacks that it may mount',
  hosts: 'host names that it may use, such as shop.example.org,*.shop.example.org',
  previews: 'previews that it may create and remove, such as shop-pr-*',
};

const COLUMNS: readonly Column[] = [
  { title: 'Name', weight: 9 },
  { title: 'Role', weight: 8 },
  { title: 'Expires', weight: 3 },
  { title: 'Grant', weight: 5, widthMin: 30 },
];

type Suffix = '' | 'Add' | 'Rm';

interface LimitFlags {
  readonly previewMemory?: string;
  readonly previewConstraint?: string;
}

type Flags = LimitFlags & { readonly role?: string; readonly out?: string } & {
  readonly [flag in `${(typeof GRANT_FLAGS)[GrantList]}${Suffix}`]?: string[];
};

export const explainNoUsers = explainStockLeader('serve users or keep an audit log');

export function addUserCommands(program: Program, files: BackupFiles): void {
  const noun = program.noun('user', 'Let others use the docker CLI and the dashboard, each with a role');
  const role = (): Option =>
    new Option('--role <role>', 'view reads; deploy also changes its stacks; admin may do everything').choices(
      USER_ROLES,
    );
  const out = (): Option =>
    new Option('--out <directory>', 'output directory for ca.pem, cert.pem and key.pem').makeOptionMandatory();
  noun.command<Flags>(
    {
      usage: 'add <name>',
      description: 'Add a user, with a certificate valid for one year',
      options: [role().makeOptionMandatory(), out(), ...grantOptions('', 'for deploy:'), ...limitOptions()],
    },
    (session, [name = ''], flags) => {
      const request = { name, role: flags.role ?? '', grant: { ...grantIn(flags, ''), ...limitsIn(flags) } };
      return certify(session, files, { name, ...flags }, (csr) =>
        session.users.addUser({ ...request, csr }, session.call),
      );
    },
  );
  const options = [role(), ...grantOptions('-add', 'add'), ...grantOptions('-rm', 'remove'), ...limitOptions()];
  noun.command(
    { usage: 'update <name>', description: 'Change the permissions of a user; its certificate stays', options },
    update,
  );
  noun.command<Flags>(
    { usage: 'renew <name>', description: 'Replace the key and certificate of a user', options: [out()] },
    (session, [name = ''], flags) =>
      certify(session, files, { name, ...flags }, (csr) => session.users.renewUser({ name, csr }, session.call)),
  );
  const quiet = new Option('-q, --quiet', 'only print names');
  noun.command({ usage: 'ls', aliases: ['list'], description: 'List users', options: [quiet] }, list);
  noun.command(
    { usage: 'remove <name...>', aliases: ['rm'], description: 'Remove users, and end their connections and commands' },
    (session, names) =>
      forEach(session, names, async (name) =>
        report(session, name, await session.userAccess.removeUser({ name }, session.call).catch(explainNoUsers)),
      ),
  );
}

function grantOptions(suffix: string, verb: string): readonly Option[] {
  return GRANT_LISTS.map((list) => listOption(`--${GRANT_FLAGS[list]}${suffix} <list>`, `${verb} ${MEANINGS[list]}`));
}

function limitOptions(): readonly Option[] {
  return [
    new Option('--preview-memory <size>', 'memory limit for each task of its previews, such as 512m, or none'),
    new Option('--preview-constraint <constraint>', 'placement constraint for its previews, or none'),
  ];
}

function limitsIn({ previewMemory: memory, previewConstraint: constraint }: LimitFlags) {
  return {
    ...(memory !== undefined && { previewMemoryBytes: memory === 'none' ? 0n : parseSize('--preview-memory', memory) }),
    ...(constraint !== undefined && { previewConstraint: constraint === 'none' ? '' : constraint }),
  };
}

function grantIn(flags: Flags, suffix: Suffix): Partial<Record<GrantList, string[]>> {
  return Object.fromEntries(GRANT_LISTS.map((list) => [list, flags[`${GRANT_FLAGS[list]}${suffix}`] ?? []]));
}

async function certify(
  session: Session,
  files: BackupFiles,
  { name, out = '' }: Flags & { readonly name: string },
  call: (csr: string) => Promise<UserChange>,
): Promise<void> {
  if (out === '') throw new UsageError('--out: it is empty: name a directory');
  const directory = files.absolute(out);
  const change = await writeUserFiles({ disk: files.disk, directory, name }, call).catch(explainNoUsers);
  await report(session, name, change);
  const [address] = change.addresses;
  if (address === undefined)
    await session.report.note('No manager serves users yet: start swarmd with --listen-users :2376');
  const host = shellWord(`tcp://${address ?? 'MANAGER:2376'}`);
  await session.report.result('', {
    next: [
      {
        text: 'To use it',
        command: `export DOCKER_HOST=${host} DOCKER_TLS_VERIFY=1 DOCKER_CERT_PATH=${shellWord(directory)}`,
      },
    ],
  });
}

async function update(session: Session, [name = '']: readonly string[], flags: Flags): Promise<void> {
  const add = { ...grantIn(flags, 'Add'), ...limitsIn(flags) };
  const request = { name, role: flags.role ?? '', add, remove: grantIn(flags, 'Rm') };
  const change = await session.users.updateUser(request, session.call).catch(explainNoUsers);
  await report(session, name, change);
}

async function report(session: Session, name: string, { user, warnings }: UserChange): Promise<void> {
  await (user === undefined ? session.print(name) : session.printObject(UserSchema, user, async () => user.name));
  session.report.warnOfEach(warnings);
}

async function list(session: Session, _args: readonly string[], flags: { readonly quiet?: boolean }): Promise<void> {
  const { users } = await session.userAccess.listUsers({}, session.call).catch(explainNoUsers);
  const objects = users.map((user) => ({ ...user, id: user.name }));
  const rows = async () => users.map((user) => rowOf(user, session.clock.nowMs()));
  await session.printList({ schema: UserSchema, objects, columns: COLUMNS, rows }, flags.quiet === true);
}

function rowOf(user: User, nowMs: number): readonly string[] {
  const endMs = msFromTimestamp(user.expires);
  const grant = GRANT_LISTS.filter((each) => granted(user, each).length > 0).map(
    (each) => `${each} ${granted(user, each).join()}`,
  );
  const { previewMemoryBytes, previewConstraint } = user.grant ?? {};
  if (previewMemoryBytes !== undefined) grant.push(`preview memory ${humanSize(previewMemoryBytes)}`);
  if (previewConstraint !== undefined) grant.push(`preview constraint ${previewConstraint}`);
  return [user.name, user.role, nowMs < endMs ? minuteText(endMs) : 'expired', grant.join('; ')];
}
