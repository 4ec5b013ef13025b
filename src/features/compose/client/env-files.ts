import { isUtf8 } from 'node:buffer';
import { looseText, shellEnvLines } from '../../../base/index.js';

/**
 * Returns a message if Compose would silently misread an env file, because of its line ends or its encoding. The
 * message never contains a value. Callers only note it and do not refuse the file, because a database may already have
 * been created with the misread password.
 */
export function misreadingOf(bytes: Uint8Array): string | undefined {
  const text = Buffer.from(bytes).toString('latin1');
  if (!text.includes('\n') && /\r\s*\S/.test(text)) {
    return 'its lines end with CR alone, so Compose reads them as one line: save the file with LF line ends';
  }
  const at = text.split('\n').findIndex((line) => !isUtf8(Buffer.from(line.replace(/(^|\s)#.*/, ''), 'latin1')));
  if (at < 0) return undefined;
  return `line ${at + 1} is not UTF-8, so its special characters become U+FFFD: save the file as UTF-8`;
}

/**
 * Returns a message if the `RESTIC_PASSWORD` in an env file is followed by ` #`, which starts a comment. The user may
 * have meant the rest of the line as a part of the password.
 */
export function cutPasswordIn(bytes: Uint8Array): string | undefined {
  const lines = shellEnvLines(looseText(bytes).replaceAll(/\r\n?/g, '\n'));
  const cut = lines.find(({ name, isCut }) => name === 'RESTIC_PASSWORD' && isCut);
  if (cut === undefined) return undefined;
  return `line ${cut.number}: the password ends before " #", which begins a comment. Put the password in single quotes; a repository that backups have created with this line has only the part before " #"`;
}
