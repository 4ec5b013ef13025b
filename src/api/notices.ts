import { create } from './codec/index.js';
import { Notice_Kind, NoticeSchema, type Notice } from './messages.js';

export function plainNotice(text: string): Notice {
  return create(NoticeSchema, { text });
}

export function noteNotice(text: string): Notice {
  return create(NoticeSchema, { kind: Notice_Kind.NOTE, text });
}

export function warningNotice(text: string): Notice {
  return create(NoticeSchema, { kind: Notice_Kind.WARNING, text });
}

/** The notice as users read it. */
export function noticeLine({ kind, text }: Notice): string {
  if (kind === Notice_Kind.WARNING) return `warning: ${text}`;
  return kind === Notice_Kind.NOTE ? `note: ${text}` : text;
}
