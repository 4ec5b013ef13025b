import { Option } from 'commander';

import {
  explainStockLeader,
  ListedCertificateSchema,
  msFromTimestamp,
  type ListedCertificate,
} from '../../../api/index.js';
import { decodeText, invalid } from '../../../base/index.js';
import { forEach } from '../each.js';
import { repeatedOption, type Program } from '../program.js';
import { ago, until } from '../render/human.js';
import type { Column } from '../render/table.js';
import type { Session } from '../session.js';
import { asUsage, UsageError } from '../usage-error.js';

/** Space for a long chain in UTF-16. */
const FILE_BYTES_MAX = 256 * 1024;

const COLUMNS: readonly Column[] = [
  { title: 'Names', weight: 9 },
  { title: 'Source', weight: 6 },
  { title: 'Issuer', weight: 2 },
  { title: 'Expires', weight: 7 },
  { title: 'Next Order', weight: 3 },
  { title: 'Last Error', weight: 8, widthMin: 30 },
];

const explain = explainStockLeader('keep certificates for host names');

export function addCertificateCommands(program: Program): void {
  const noun = program.noun('certificate', "Manage the certificates of the proxy's host names");
  const options = [
    new Option('--cert <file>', 'the certificate and its intermediates, in PEM'),
    new Option('--key <file>', 'its private key, unless the other file holds it'),
  ];
  noun.command({ usage: 'add', description: 'Add or replace a certificate of your own', options }, add);
  const ofDns = [
    new Option('--dns <provider>', "lego's code for your DNS provider, such as cloudflare or rfc2136"),
    new Option('--env-file <file>', "the provider's variables, with one NAME=value per line"),
    repeatedOption(
      '--resolver <address>',
      "a name server that sees the public zone, if the nodes' own do not; may be repeated",
    ),
    new Option('--image <image>', 'another image of lego 4'),
  ];
  noun.command(
    {
      usage: 'order <name...>',
      description: 'Order certificates through your DNS provider, for wildcards and private servers',
      options: ofDns,
    },
    order,
  );
  const quiet = new Option('-q, --quiet', 'only print ids');
  noun.command(
    { usage: 'ls', aliases: ['list'], description: 'List certificates, without keys', options: [quiet] },
    list,
  );
  noun.command(
    { usage: 'renew <name...>', description: 'Renew certificates now, before they are due' },
    (session, names) =>
      forEach(session, names, async (name) => {
        await report(session, await session.certificates.renewCertificate({ name }, session.call).catch(explain));
        await session.report.note(
          'The leader orders it as soon as the limits of the CA allow; see swarmctl certificate ls',
        );
      }),
  );
  noun.command(
    { usage: 'rm <certificate...>', aliases: ['remove'], description: 'Remove certificates, by name or id' },
    (session, names) =>
      forEach(session, names, async (name) =>
        report(session, await session.certificates.removeCertificate({ name }, session.call).catch(explain)),
      ),
  );
}

async function add(
  session: Session,
  _args: readonly string[],
  flags: { readonly cert?: string; readonly key?: string },
): Promise<void> {
  if (flags.cert === undefined)
    throw new UsageError('give --cert FILE, and --key FILE unless that file holds the key too');
  const read = async (flag: string, path: string): Promise<Uint8Array> => {
    const bytes = await session.terminal.readFile(path, FILE_BYTES_MAX);
    if (bytes.length === 0) throw invalid(`${flag} ${path}: the file is empty`);
    return bytes;
  };
  const chain = await read('--cert', flags.cert);
  const key = flags.key === undefined ? new Uint8Array() : await read('--key', flags.key);
  await report(session, await session.certificates.addCertificate({ chain, key }, session.call).catch(explain));
}

async function order(
  session: Session,
  names: readonly string[],
  flags: { readonly dns?: string; readonly envFile?: string; readonly resolver?: string[]; readonly image?: string },
): Promise<void> {
  const { dns: provider, envFile, resolver: resolvers = [], image = '' } = flags;
  if (provider === undefined || envFile === undefined) {
    throw new UsageError(
      'give --dns PROVIDER and --env-file FILE; https://go-acme.github.io/lego/dns lists the providers and their variables, but those that are new in lego 5 do not work',
    );
  }
  const bytes = await session.terminal.readFile(envFile, FILE_BYTES_MAX);
  const dns = { provider, resolvers, image, variables: asUsage(() => decodeText(bytes, `--env-file ${envFile}`)) };
  const explainStock = explainStockLeader('order certificates through a DNS provider');
  await forEach(session, names, async (name) => {
    await report(session, await session.certificates.orderCertificate({ name, dns }, session.call).catch(explainStock));
    await session.report.note('The leader orders and renews it in the background; see swarmctl certificate ls');
  });
}

async function report(
  session: Session,
  { id, warnings }: { readonly id: string; readonly warnings: readonly string[] },
): Promise<void> {
  await session.print(id);
  session.report.warnOfEach(warnings);
}

async function list(session: Session, _args: readonly string[], flags: { readonly quiet?: boolean }): Promise<void> {
  const { certificates } = await session.certificates.listCertificates({}, session.call).catch(explain);
  const rows = async () => certificates.map((certificate) => rowOf(certificate, session.clock.nowMs()));
  await session.printList(
    { schema: ListedCertificateSchema, objects: certificates, columns: COLUMNS, rows },
    flags.quiet === true,
  );
}

function rowOf(
  { id, names, own, used, issuer, expiresAt, nextOrderAt, lastError, dnsProvider }: ListedCertificate,
  nowMs: number,
): string[] {
  const expiresMs = msFromTimestamp(expiresAt);
  const orderMs = msFromTimestamp(nextOrderAt);
  return [
    names.join(', '),
    `${own ? `own ${id}` : 'ordered'}${dnsProvider && ` through ${dnsProvider}`}${used ? '' : ', unused'}`,
    issuer,
    expiresMs > nowMs ? until(expiresMs, nowMs) : ago(expiresAt, nowMs),
    orderMs > nowMs + 1000 ? until(orderMs, nowMs) : nextOrderAt ? 'now' : '',
    lastError,
  ];
}
