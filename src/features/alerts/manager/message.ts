import { msFromTimestamp, type AlertEntry } from '../../../api/index.js';

/**
 * The size limit for the lines about problems, which leaves room for the closing lines. Slack may split texts above
 * 4,000 characters, and ntfy turns more than 4,096 bytes into a file.
 */
const LINES_BYTES_MAX = 3_800;

/** The beginning or the end of one problem, as part of a message. */
export interface Notice {
  readonly state: 'firing' | 'cleared' | 'test';
  readonly entry: AlertEntry;
}

export interface Message {
  readonly headers: Readonly<Record<string, string>>;
  readonly body: string;
}

/** Beginnings before ends, and critical problems first. */
export function noticesOf(entries: readonly AlertEntry[]): readonly Notice[] {
  const sorted = entries.toSorted((a, b) => Number(b.severity === 'critical') - Number(a.severity === 'critical'));
  return [
    ...sorted.filter(({ announced }) => !announced).map((entry): Notice => ({ state: 'firing', entry })),
    ...sorted.filter(({ ended }) => ended !== undefined).map((entry): Notice => ({ state: 'cleared', entry })),
  ];
}

export function messageOf(format: string, notices: readonly Notice[], cluster: string): Message {
  if (format === 'ntfy') return ntfyMessage(notices, cluster);
  const content =
    format === 'slack'
      ? { text: textOf(notices, cluster, forSlack), mrkdwn: false, unfurl_links: false, unfurl_media: false }
      : { alerts: notices.map((notice) => jsonOf(notice, cluster)) };
  return { headers: { 'Content-Type': 'application/json' }, body: JSON.stringify(content) };
}

function jsonOf({ state, entry }: Notice, cluster: string): object {
  const { id, severity, what, why, action } = entry;
  const since = new Date(msFromTimestamp(entry.since)).toISOString();
  const until = new Date(msFromTimestamp(entry.ended)).toISOString();
  return { id, state, severity, what, why, action, since, ...(state === 'cleared' ? { until } : {}), cluster };
}

function ntfyMessage(notices: readonly Notice[], cluster: string): Message {
  const lasting = notices.filter(({ state, entry }) => state === 'firing' && entry.ended === undefined);
  const isCritical = lasting.some(({ entry }) => entry.severity === 'critical');
  const mildTag = lasting.length > 0 ? 'warning' : 'white_check_mark';
  const [first = '', ...others] = notices.map(headline);
  const headers = {
    'Content-Type': 'text/plain; charset=utf-8',
    'X-Title': forHeader(others.length === 0 ? first : `${first} (and ${others.length} more)`),
    'X-Priority': isCritical ? 'high' : 'default',
    'X-Tags': isCritical ? 'rotating_light' : mildTag,
  };
  return { headers, body: textOf(notices, cluster, (text) => text) };
}

/** The text of a message: with reasons and remedies if all of them fit, and otherwise as many headlines as fit. */
function textOf(notices: readonly Notice[], cluster: string, escape: (text: string) => string): string {
  const whole = fitting(notices.map((notice) => escape(headline(notice) + details(notice))));
  const lines = whole.length === notices.length ? whole : fitting(notices.map((notice) => escape(headline(notice))));
  if (lines.length < notices.length) lines.push('… and more');
  if (lines !== whole) lines.push('For all current problems: swarmctl cluster doctor');
  return [...lines, `(swarm ${cluster})`].join('\n');
}

function fitting(lines: readonly string[]): string[] {
  let bytes = 0;
  return lines.filter((line) => (bytes += Buffer.byteLength(line) + 1) <= LINES_BYTES_MAX);
}

function headline({ state, entry: { severity, what, since, ended } }: Notice): string {
  if (state === 'cleared') return `cleared after ${lasted(msFromTimestamp(ended) - msFromTimestamp(since))}: ${what}`;
  return `${state === 'test' ? state : severity}: ${what}`;
}

function details({ state, entry: { why, action } }: Notice): string {
  if (state === 'cleared') return '';
  return (why === '' ? '' : `: ${why}`) + (action === '' ? '' : `\n→ ${action}`);
}

function lasted(ms: number): string {
  const minutes = Math.max(1, Math.round(ms / 60_000));
  return minutes < 120 ? `${minutes} min` : `${Math.round(minutes / 60)} h`;
}

/**
 * Escapes the characters that make links and mentions. `mrkdwn: false` turns the other markup off. Source: Slack's
 * documentation.
 */
function forSlack(text: string): string {
  return text.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

/** Headers are ASCII. ntfy decodes the encoded words of RFC 2047. */
function forHeader(text: string): string {
  return /[^ -~]|=\?/.test(text) ? `=?UTF-8?B?${Buffer.from(text).toString('base64')}?=` : text;
}
