// Renewal Information (RFC 9773), by which a CA asks for an early renewal, as before it revokes a certificate.
import type { HostRecord, ProxySettings } from '../../../api/index.js';
import { reportBug, type Clock, type FeatureLog, type Random } from '../../../base/index.js';
import type { AcmeClient } from './acme-client.js';
import { afterRenewalInfo } from './certificate-rules.js';

interface Deps {
  readonly clock: Clock;
  readonly random: Random;
  readonly log: FeatureLog;
}

/** When to ask the CA about the record's certificate. Infinity if it cannot be asked. */
export function askAtMs({ ordered }: HostRecord, { acmeDirectory }: ProxySettings): number {
  return ordered?.directory === acmeDirectory && ordered.renewalId !== '' ? ordered.askAtMs : Infinity;
}

/** Asks the CA when to renew the record's certificate, and returns the change to store. */
export async function askForRenewal(
  client: AcmeClient,
  { ordered }: HostRecord,
  { clock, random, log }: Deps,
  signal: AbortSignal,
): Promise<(record: HostRecord) => HostRecord> {
  // If the CA does not answer, the time of the renewal stays as it is.
  const window = await client
    .renewalWindow(ordered?.renewalId ?? '', signal)
    .catch((error: unknown) => reportBug(log, error));
  return (record) => ({
    ...record,
    ordered: record.ordered && afterRenewalInfo(record.ordered, window, random.float(), clock.nowMs()),
  });
}
