import { Code, SwarmError } from '../../base/index.js';

/** The first file descriptor that systemd passes to a process (sd_listen_fds(3)). */
const FIRST_DESCRIPTOR = 3;

/**
 * The descriptor of a socket that the parent process has opened, as systemd does for a socket unit. Works only once: it
 * removes the variables, which are not valid for child processes.
 * @throws SwarmError FailedPrecondition when none or several were passed.
 */
export function inheritedSocket(environment: NodeJS.ProcessEnv, pid: number): number {
  const { LISTEN_PID: meant, LISTEN_FDS: count } = environment;
  for (const name of ['LISTEN_PID', 'LISTEN_FDS', 'LISTEN_FDNAMES']) delete environment[name];
  if (meant === String(pid) && count === '1') return FIRST_DESCRIPTOR;
  throw new SwarmError(
    Code.FAILED_PRECONDITION,
    meant === String(pid)
      ? `fd://: ${count} sockets were passed, and one can be served: leave one ListenStream= in the socket unit`
      : 'fd://: no socket was passed: let systemd start swarmd ("swarmd setup"), or name one with unix:///path',
  );
}
