import { nameOf, type Service } from '../../../../api/index.js';
import { argv, commandLine } from '../../../../base/index.js';
import { firstStartVariablesOf } from '../../../data/model/passwords.js';

/** Reads the new password into `p`, escaped for double quotes in SQL. It stays out of every process's arguments. */
const READ_PASSWORD = String.raw`echo New password:; p=$(head -n 1 | sed "s/[\\\"]/\\\\&/g")`;

/** Only MariaDB reads what stands between `/*M!` and its end. */
const SET_OWN = String.raw`SET PASSWORD = /*M! PASSWORD( */ \"%s\" /*M! ) */`;
const SET_ROOT = String.raw`ALTER USER IF EXISTS root@localhost IDENTIFIED BY \"%s\", root@\"%%\" IDENTIFIED BY \"%s\"`;

/**
 * A command that asks for a new password, and sets it in the database of a running server. It logs in with that server's
 * own variables. Empty if the variable is no password that a command can set.
 */
export function setPasswordCommand(server: Service, variable: string): string {
  const script = scriptFor(variable, [...firstStartVariablesOf(server.spec).keys()]);
  if (script === undefined || server.spec?.mode.case !== 'replicated') return '';
  return commandLine([...argv`swarmctl task exec ${`${nameOf(server)}.1`}`, 'sh', '-c', script]);
}

function scriptFor(variable: string, present: readonly string[]): string | undefined {
  const valueOf = (pattern: RegExp): string | undefined => {
    const name = present.find((one) => pattern.test(one));
    return name && (name.endsWith('_FILE') ? `$(cat "$${name}")` : `$${name}`);
  };
  const inMysql = (user: string, password: RegExp, printed: string): string =>
    `${READ_PASSWORD}; printf ${printed} | MYSQL_PWD="${valueOf(password) ?? ''}" $(command -v mariadb || echo mysql) -u "${user}"`;
  const user = valueOf(/_USER(NAME)?(_FILE)?$/);
  if (variable.startsWith('POSTGRES_PASSWORD'))
    return String.raw`psql -U "${user ?? 'postgres'}" -d postgres -c "\password"`;
  if (/^(MYSQL|MARIADB)_ROOT_PASSWORD(_FILE)?$/.test(variable))
    return inMysql('root', /ROOT_PASSWORD(_FILE)?$/, `"${SET_ROOT}" "$p" "$p"`);
  if (user === undefined || !/PASSWORD(_FILE)?$/.test(variable)) return undefined;
  if (!variable.startsWith('MONGO')) return inMysql(user, /^(MYSQL|MARIADB)_PASSWORD(_FILE)?$/, `"${SET_OWN}" "$p"`);
  return String.raw`mongosh -u "${user}" admin --eval "db.changeUserPassword(\"${user}\", passwordPrompt())"`;
}
