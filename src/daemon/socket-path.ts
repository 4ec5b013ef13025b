import { invalid } from '../base/index.js';

/** Maximum length of a socket path in bytes. Source: unix(7), without the final zero byte. */
const SOCKET_PATH_BYTES_MAX = 107;

/**
 * Refuses a path that is too long for a socket.
 * @param flag the flag or option that changes the path.
 */
export function checkSocketPath(path: string, flag: string): void {
  const bytes = Buffer.byteLength(path);
  if (bytes <= SOCKET_PATH_BYTES_MAX) return;
  throw invalid(
    `${path}: a socket's path has at most ${SOCKET_PATH_BYTES_MAX} bytes, this one has ${bytes}: choose another with ${flag}`,
  );
}
