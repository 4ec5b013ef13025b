import { createPrivateKey } from 'node:crypto';

import { create, TaskSpecSchema, type DnsChallenge, type ProxySettings, type TaskSpec } from '../../../api/index.js';
import { readDurationMs, shellQuoted } from '../../../base/index.js';
import { AcmeError } from './acme-client.js';
import { providerVariables } from './dns-settings.js';
import { LEGO_IMAGE } from './lego-providers.js';

/** The name of lego's directory for an account without an email address. */
const NO_EMAIL = 'noemail@example.com';
/**
 * The provider's variables are masked in the log if their value has at least this length. Shorter values, such as
 * `true` or `120`, are no keys, and would also match other text.
 */
const HIDDEN_LENGTH_MIN = 6;
const LOG_TIME = /^\d{4}\/\d\d\/\d\d \d\d:\d\d:\d\d /m;
/** The entry that lego logs before it sleeps and repeats a request. The duration is the CA's Retry-After. */
const RETRY_ENTRY = /^\[DEBUG\] .*\(status: (?<status>\d+)\): retrying in (?<duration>\S+)/;
/** The prefix of the log entry before a `RETRY_ENTRY`, which is there if the CA has given a reason. */
const RETRY_REASON_PREFIX = '[WARN] retry: ';

/**
 * The shell code that prints lego's log with the provider's keys masked. It also ends the job if lego is about to sleep
 * for a rate limit, or for any Retry-After of a minute or more, because the ACME orders of all other names would wait.
 * sed is started for each line, because it would otherwise buffer the output.
 */
const FILTER_LOG = String.raw`while IFS= read -r line; do
  printf '%s\n' "$line" | sed -f hide.sed
  case $line in *'(status: 429): retrying in '*|*'): retrying in '*m[0-9]*) kill $$; exit; esac
done`;

interface LegoOrder {
  readonly name: string;
  readonly dns: DnsChallenge;
  readonly csrPem: string;
  readonly accountKeyPem: string;
}

/** The task of lego's job. It runs a script from a secret, so that the task's spec reveals nothing about the order. */
export function legoTask({ image }: DnsChallenge, secretId: string, secretName: string): TaskSpec {
  const target = { case: 'file', value: { name: 'lego', uid: '0', gid: '0', mode: 0o444 } } as const;
  const value = {
    image: image || LEGO_IMAGE,
    command: ['sh', '/run/secrets/lego'],
    secrets: [{ secretId, secretName, target }],
  };
  return create(TaskSpecSchema, { runtime: { case: 'container', value } });
}

/**
 * The shell script for one ACME order. It prints lego's log and then the certificate chain, or fails. Its files stay in
 * memory.
 */
export function legoScript(
  { name, dns, csrPem, accountKeyPem }: LegoOrder,
  { acmeDirectory, acmeRoot, email }: ProxySettings,
): string {
  const variables = providerVariables(dns.variables);
  const server = new URL(acmeDirectory);
  const user = email || NO_EMAIL;
  const keys = `accounts/${server.host.replaceAll(':', '_')}/${user}/keys`;
  const files = {
    // With this key, lego uses the swarm's ACME account. The key is in SEC 1 format, because older lego reads no other.
    [`${keys}/${user}.key`]: createPrivateKey(accountKeyPem).export({ type: 'sec1', format: 'pem' }).toString(),
    'csr.pem': csrPem,
    'root.pem': acmeRoot,
    'hide.sed': hidingCommands(variables),
  };
  const flags = [
    `--server=${server.href}`,
    `--email=${email}`,
    `--dns=${dns.provider}`,
    ...dns.resolvers.map((resolver) => `--dns.resolvers=${resolver}`),
  ];
  return [
    'set -e; exec 2>&1; trap "exit 143" TERM; cd /dev/shm; PATH=$PATH:/',
    'case $(lego --version) in *version\\ [5-9].*|*version\\ v[5-9].*) echo "the image must have lego 4"; exit 1; esac',
    `mkdir -p ${shellQuoted(keys)}`,
    ...Object.entries(files).map(([path, text]) => `printf %s ${shellQuoted(text)} >${shellQuoted(path)}`),
    ...variables.map(([key, value]) => `export ${key}=${shellQuoted(value)}`),
    ...(acmeRoot === '' ? [] : ['export LEGO_CA_CERTIFICATES=root.pem']),
    // lego's debug log is turned on, because only that shows the CA's Retry-After.
    'export LEGO_DEBUG_ACME_HTTP_CLIENT=true',
    `lego --accept-tos --path=. --csr=csr.pem ${flags.map(shellQuoted).join(' ')} run 2>&1 | ${FILTER_LOG} & wait`,
    `cat ${shellQuoted(`certificates/${name.replace('*', '_')}.crt`)} 2>/dev/null`,
  ].join('\n');
}

/**
 * The error in the last entry of lego's log. Undefined if there is none, as when lego was killed. Only the CA's own
 * errors count as `refused`.
 */
export function legoFailure(log: string): AcmeError | undefined {
  const entries = log.split(LOG_TIME);
  const last = entries.at(-1) ?? '';
  const retry = RETRY_ENTRY.exec(last)?.groups;
  if (retry !== undefined) {
    const warning = entries.at(-2) ?? '';
    const answer = warning.startsWith(RETRY_REASON_PREFIX)
      ? warning.slice(RETRY_REASON_PREFIX.length).trim()
      : `the CA answers with HTTP ${retry['status']}`;
    return new AcmeError(`lego says: ${answer}`, 'limited', readDurationMs(retry['duration'] ?? ''));
  }
  const reason = last
    .replace(/^[^]*one or more domains had a problem:/, '')
    .replaceAll(/\s+/g, ' ')
    .trim();
  if (reason === '' || /^\[(INFO|DEBUG)\]/.test(reason)) return undefined;
  return new AcmeError(`lego says: ${reason}`, reason.includes('urn:ietf:params:acme:error') ? 'refused' : 'limited');
}

/**
 * The sed commands that replace the value of each of the provider's variables with its name. Some providers print their
 * key in errors, for example in a URL.
 */
function hidingCommands(variables: ReturnType<typeof providerVariables>): string {
  return variables
    .flatMap(([name, value]) => {
      // A value may be a list such as `zone:token,zone:token`, or a URL with a password.
      const parts = [value, ...value.split(/[:,@]/)].filter(({ length }) => length >= HIDDEN_LENGTH_MIN);
      const texts = parts.flatMap((part) => [part, queryEscaped(part), JSON.stringify(part).slice(1, -1)]);
      return [...new Set(texts)].map((text) => ({ name, text }));
    })
    .sort((a, b) => b.text.length - a.text.length)
    .map(({ name, text }) => `s/${text.replaceAll(/[$*./[\\^]/g, '\\$&')}/<${name}>/g\n`)
    .join('');
}

/** Escapes a text for a URL's query, exactly as Go's url.QueryEscape does in lego. */
function queryEscaped(text: string): string {
  return new URLSearchParams({ '': text }).toString().slice(1).replaceAll('*', '%2A').replaceAll('%7E', '~');
}
