// Between swarmd and the copy process of a move. Its arguments are its role and the volume's directory.
import type { PassReport } from '../../../agent/exec/index.js';

export type Role = 'send' | 'receive';

/** The input of a sender has one of these bytes for each pass. That of a receiver has the changes. */
export const PASS = { live: 0, final: 1 } as const;

/** The output consists of gRPC frames, whose first byte says what follows: changes, or a `Message` as JSON. */
export const FRAME = { changes: 0, message: 1 } as const;

/** The changes in one frame fill one message of a tunnel. */
export const FRAME_BYTES_MAX = 1 + 512 * 1024;

export type Message = PassReport | { readonly error: string };
