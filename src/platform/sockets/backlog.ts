/**
 * Connections that may wait to be accepted, as in Docker. Node's default is 511. Of a thousand clients that come at once,
 * the others would get EAGAIN from a unix socket, and try again after a second over TCP.
 */
export const BACKLOG = 4096;
