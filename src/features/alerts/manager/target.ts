import { msFromDuration, type SetAlertRequest } from '../../../api/index.js';
import { DAY_MS, invalid } from '../../../base/index.js';

const FORMATS = ['json', 'slack', 'ntfy', 'heartbeat'];

/** The shortest heartbeat interval, because receivers limit the rate of requests. */
export const HEARTBEAT_MS_MIN = 10_000;
const HEARTBEAT_MS_MAX = DAY_MS;

/** Severities that are sent, the worst first. */
export const SEVERITIES = ['critical', 'warning'] as const;

const FORMAT_OF_HOST = new Map([
  ['hooks.slack.com', 'slack'],
  ['ntfy.sh', 'ntfy'],
]);

/** Web servers commonly refuse request lines above 8 KiB. */
const URL_LENGTH_MAX = 8_000;

/** A receiver of alerts. */
export interface Target {
  readonly name: string;
  /** A secret: it belongs in no reply, log line or error. */
  readonly url: string;
  readonly format: string;
  readonly minSeverity: string;
  /** The time between two requests of a heartbeat; 0 for a target that gets messages. */
  readonly heartbeatMs: number;
}

/** The target after the request. @throws SwarmError InvalidArgument, which repeats no value: any could be the URL. */
export function requestedTarget(request: SetAlertRequest, old: Target | undefined): Target {
  checkName(request.name);
  const url = parseUrl(request.url || (old?.url ?? ''));
  const detected = old?.heartbeatMs ? undefined : FORMAT_OF_HOST.get(url.host);
  const format = request.format || (detected ?? old?.format ?? 'json');
  const minSeverity = request.minSeverity || (old?.minSeverity ?? 'warning');
  if (!FORMATS.includes(format)) throw invalid(`format: must be one of ${FORMATS.join(', ')}`);
  if (!SEVERITIES.some((severity) => severity === minSeverity)) {
    throw invalid('min_severity: must be warning or critical; notes are never sent');
  }
  if (format === 'ntfy' && url.pathname.endsWith('/')) {
    throw invalid('url: for ntfy it must end with the topic, as in https://ntfy.example.org/TOPIC');
  }
  const heartbeatMs = format === 'heartbeat' ? requestedPeriodMs(request, old) : 0;
  return { name: old?.name ?? request.name, url: url.href, format, minSeverity, heartbeatMs };
}

function requestedPeriodMs({ heartbeat, minSeverity }: SetAlertRequest, old: Target | undefined): number {
  const ms = msFromDuration(heartbeat) ?? old?.heartbeatMs ?? 0;
  if (ms < HEARTBEAT_MS_MIN || ms > HEARTBEAT_MS_MAX) throw invalid('heartbeat: must be from 10s to 24h, such as 1m');
  if (minSeverity !== '') throw invalid('min_severity: a heartbeat gets no messages; add another target for them');
  return ms;
}

export function checkName(name: string): void {
  if (!/^[a-z0-9][\w.-]{0,62}$/i.test(name)) {
    throw invalid('name: must be a letter or digit and up to 62 more of them or of "-", "_" and ".", such as ops');
  }
}

export function hostOf({ url }: Target): string {
  return URL.parse(url)?.host ?? '';
}

function parseUrl(text: string): URL {
  if (text === '') throw invalid('url: a new target needs one; name a file that holds it with --url-file');
  if (text.length > URL_LENGTH_MAX) throw invalid(`url: must have at most ${URL_LENGTH_MAX} characters`);
  if (!/^https?:\/\//i.test(text)) throw invalid('url: must begin with https:// or http://');
  if (/[\s\p{C}]/u.test(text)) throw invalid('url: must be one line without spaces or invisible characters');
  const url = URL.parse(text);
  if (url === null || url.port === '0' || url.hash !== '') {
    throw invalid(
      'url: must look like https://[USER:PASSWORD@]HOST[:PORT]/PATH; in a password write / as %2F, ? as %3F and # as %23',
    );
  }
  return url;
}
