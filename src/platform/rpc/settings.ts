/** Flow control window of a call, in bytes. HTTP/2's default of 64 KiB would cost a round trip per chunk. */
export const STREAM_WINDOW_BYTES = 1024 * 1024;

/** Flow control window of a connection. It is larger, so that one slow reader does not block the others. */
export const CONNECTION_WINDOW_BYTES = 16 * 1024 * 1024;

/**
 * Memory limit of a connection in megabytes, above which Node refuses calls. Some thousands of open streams reach the
 * default of 10. A follower that forwards the calls of its agents has that many.
 */
export const SESSION_MEMORY_MB_MAX = 1024;

/**
 * How many calls a client may cancel at once, and further ones per second, before Node closes the whole connection. A
 * follower that loses 334 agents reaches the defaults of 1,000 and 33, because it cancels three calls for each of them.
 * gRPC has no such limit.
 */
const STREAM_RESETS = { streamResetBurst: 100_000, streamResetRate: 10_000 } as const;

export const SERVER_OPTIONS = {
  ...STREAM_RESETS,
  maxSessionMemory: SESSION_MEMORY_MB_MAX,
  settings: { initialWindowSize: STREAM_WINDOW_BYTES },
};
