// What `swarmctl certificate order` checks and stores.
import { isIP } from 'node:net';

import { equals } from '@bufbuild/protobuf';

import {
  create,
  DnsChallengeSchema,
  HostRecordSchema,
  nodeName,
  parseImageReference,
  type DnsChallenge,
  type OrderCertificateRequest,
} from '../../../api/index.js';
import {
  argv,
  commandLine,
  invalid,
  listOf,
  refusal,
  shellEnvLines,
  type Clock,
  type Random,
} from '../../../base/index.js';
import { stockManagers } from '../../../specs/node-programs.js';
import { by, type WriteTransaction } from '../../../store/index.js';
import { DNS_RECORDS } from '../model/certificates.js';
import { enabledProxy, hostName } from '../model/index.js';
import { withoutBackOff } from './certificate-rules.js';
import { isLegoProvider, LEGO_IMAGE, LEGO_VERSION } from './lego-providers.js';

/** The most names that can use the DNS challenge. The limit exists because they are ordered one at a time. */
const NAMES_MAX = 100;
const VARIABLES_BYTES_MAX = 32 * 1024;

const OFFICIAL_IMAGE = /(^|\/)goacme\/lego([:@]|$)/;

/**
 * Stores that a name is ordered by the DNS challenge, and with which provider. The name keeps its current certificate,
 * but an open ACME order with other DNS settings is given up.
 */
export function orderByDns(
  tx: WriteTransaction,
  { name: given, dns = create(DnsChallengeSchema) }: OrderCertificateRequest,
  { clock, random }: { readonly clock: Clock; readonly random: Random },
): { id: string; warnings: string[] } {
  const name = hostName(given);
  if (name === undefined)
    throw invalid(`${JSON.stringify(given)} is not a host name: write shop.example.org or '*.example.org'`);
  checkChallenge(dns);
  const settings = enabledProxy(tx);
  if (settings === undefined) throw refusal('the swarm has no proxy: run swarmctl proxy enable');
  if (settings.acmeDirectory === '')
    throw refusal('the proxy is set to use no CA: run swarmctl proxy enable --acme-directory URL');
  const old = DNS_RECORDS.get(tx, name) ?? create(HostRecordSchema, { name });
  if (old.dns === undefined && DNS_RECORDS.all(tx).length >= NAMES_MAX) {
    throw refusal(
      `at most ${NAMES_MAX} names can be ordered through DNS providers; remove one: swarmctl certificate rm NAME`,
    );
  }
  const isSame = old.dns !== undefined && equals(DnsChallengeSchema, old.dns, dns);
  DNS_RECORDS.put(tx, random, { ...withoutBackOff(old, clock.nowMs()), dns, order: isSame ? old.order : undefined });
  const stock = stockManagers(tx.find('node', by.all())).map(nodeName);
  const warnings: string[] = [];
  if (stock.length > 0)
    warnings.push(`a stock leader neither serves nor renews this certificate: run swarmd on ${listOf(stock)}`);
  if (!isSame && (old.ordered?.renewAtMs ?? 0) > clock.nowMs()) {
    warnings.push(
      `the new settings are first used at the next renewal; to try them now: ${commandLine(argv`swarmctl certificate renew ${name}`)}`,
    );
  }
  return { id: name, warnings };
}

/**
 * Parses the `--env-file` with the DNS provider's variables, which has the same syntax as a restic.env. Errors never
 * show a line's text, because it may contain a key.
 */
export function providerVariables(text: string): readonly (readonly [name: string, value: string])[] {
  return shellEnvLines(text).map(({ number, name, value }) => {
    if (name === undefined) throw invalid(`--env-file: line ${number} is not NAME=value with a name in capitals`);
    if (name === 'PATH') throw invalid(`--env-file: line ${number} sets PATH: remove it`);
    if (value === undefined) throw invalid(`--env-file: the quotes in line ${number} do not enclose the value`);
    return [name, value];
  });
}

function checkChallenge({ provider, variables, resolvers, image }: DnsChallenge): void {
  if (!/^[a-z][a-z\d-]{1,30}$/.test(provider))
    throw invalid("--dns: write lego's code for the provider in lower case, such as cloudflare");
  if (provider === 'manual')
    throw invalid('--dns: nobody can answer the provider manual in a job; choose one with an API');
  // The provider is checked only for the official image, because a user's own build of lego may have further providers.
  if (!isLegoProvider(provider) && OFFICIAL_IMAGE.test(image || LEGO_IMAGE)) {
    throw invalid(
      `--dns: lego ${LEGO_VERSION} has no provider ${provider}, and the swarm cannot run lego 5. ` +
        'Point _acme-challenge with a CNAME record to a zone at another provider, or choose one from: ' +
        commandLine(argv`docker run --rm ${LEGO_IMAGE} dnshelp`),
    );
  }
  if (Buffer.byteLength(variables) > VARIABLES_BYTES_MAX)
    throw invalid(`--env-file: must be at most ${VARIABLES_BYTES_MAX} bytes`);
  if (providerVariables(variables).length === 0)
    throw invalid("--env-file: write the provider's variables into it, with one NAME=value per line");
  const wrong = resolvers.find((one) => isIP(one) === 0 && !/^([\w.-]+(:\d+)?|\[[\da-f:]+\]:\d+)$/i.test(one));
  if (wrong !== undefined) throw invalid(`--resolver ${JSON.stringify(wrong)}: write one HOST or HOST:PORT`);
  if (image !== '') parseImageReference(image);
}
