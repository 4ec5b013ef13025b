import { containerOfSpec, type ContainerSpec, type SecretReference, type ServiceSpec } from '../../../api/index.js';
import { cutAt } from '../../../base/index.js';
import { DATABASES } from './databases.js';
import { servedFiles } from './servers.js';

const PASSWORD_VARIABLE = /(PASSWORD|PASSWD|PASSPHRASE|(^|_)(PASS|SECRET|TOKEN)|_PWD|_KEY(_BASE)?)$/i;

/** Finds a password in a URL, or after a flag or key such as `--requirepass` or `password=`. */
const EMBEDDED_PASSWORD =
  /:\/\/[^:/@\s]{0,99}:([^@\s]{1,256})@|(?:--requirepass[ =](?!--)|password=)["']?([^\s"';&]{1,256})/gi;

/** Values that are not passwords: those of switches such as `ALLOW_EMPTY_PASSWORD`, and shell references like `$X`. */
const NO_PASSWORD = /^(|[01]|yes|no|true|false|\$\w+|\$[{(].*)$/i;

/** The name under which a password is listed if it is in the command, and not in a variable. */
export const COMMAND = 'command';

/** Whether the name says that a variable is for a database, as `DB_PASSWORD` and `DATABASE_URL` do. */
export function isForDatabase(variable: string): boolean {
  return /(^|_)(DB|PG)|DATABASE|POSTGRES|SQL|MARIA|MONGO/i.test(variable);
}

function isPasswordVariable(name: string): boolean {
  return PASSWORD_VARIABLE.test(name);
}

/**
 * The passwords and keys in a spec, by the name of their variable. If a variable points to the file of a secret, the
 * value is `secret NAME`, and not the secret's content.
 */
export function passwordsOf(spec: ServiceSpec | undefined): ReadonlyMap<string, string> {
  const container = containerOfSpec(spec?.task);
  const command = [...(container?.command ?? []), ...(container?.args ?? [])].join(' ');
  const passwords = new Map<string, string>();
  for (const [name, value] of [...variablesOf(container), [COMMAND, command] as const]) {
    const secret = isPasswordVariable(withoutFileSuffix(name)) ? secretAt(container, value) : undefined;
    const plain = embeddedPassword(value) ?? (isPasswordVariable(name) ? value : '');
    if (secret !== undefined) passwords.set(name, `secret ${secret.secretName}`);
    else if (!NO_PASSWORD.test(plain)) passwords.set(name, plain);
  }
  return passwords;
}

/**
 * The service's variables that a database image reads only when it creates the database, such as `POSTGRES_PASSWORD`.
 * If a variable points to the file of a secret, its value here is the id of that secret.
 */
export function firstStartVariablesOf(spec: ServiceSpec | undefined): ReadonlyMap<string, string> {
  const pattern = servedFiles(spec)?.database?.firstStartVariables;
  const container = containerOfSpec(spec?.task);
  return new Map(
    variablesOf(container)
      .filter(([name]) => pattern?.test(withoutFileSuffix(name)))
      .map(([name, value]) => [name, secretAt(container, value)?.secretId ?? value]),
  );
}

/** Whether the container has such a variable for any kind of database. Its clients may have the same. */
export function hasFirstStartVariable(container: ContainerSpec): boolean {
  return variablesOf(container).some(([name]) =>
    DATABASES.some(({ firstStartVariables }) => firstStartVariables?.test(withoutFileSuffix(name))),
  );
}

function variablesOf(container: ContainerSpec | undefined): readonly (readonly [string, string])[] {
  return (container?.env ?? []).map((variable) => cutAt(variable, '=')).map(([name, value = '']) => [name, value]);
}

function withoutFileSuffix(name: string): string {
  return name.replace(/_FILE$/, '');
}

function embeddedPassword(text: string): string | undefined {
  const [match] = text.matchAll(EMBEDDED_PASSWORD);
  if (match?.[1] === undefined) return match?.[2];
  try {
    return decodeURIComponent(match[1]);
  } catch {
    return match[1];
  }
}

function secretAt(container: ContainerSpec | undefined, path: string): SecretReference | undefined {
  return container?.secrets.find(
    ({ target }) => target.case === 'file' && path === target.value.name.replace(/^(?!\/)/, '/run/secrets/'),
  );
}
