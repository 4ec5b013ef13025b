import { describe, expect, it } from 'vitest';

import { inheritedSocket } from './inherited-socket.js';

describe('a socket that another process listens on', () => {
  it('is file descriptor 3, and its variables are hidden from child processes', () => {
    const environment = { LISTEN_PID: '7', LISTEN_FDS: '1', LISTEN_FDNAMES: 'swarmd.socket', PATH: '/bin' };
    expect(inheritedSocket(environment, 7)).toBe(3);
    expect(environment).toEqual({ PATH: '/bin' });
  });

  it('is refused if none, several, or those of another process were passed', () => {
    expect(() => inheritedSocket({}, 7)).toThrow('fd://: no socket was passed: let systemd start swarmd');
    expect(() => inheritedSocket({ LISTEN_PID: '6', LISTEN_FDS: '1' }, 7)).toThrow('no socket was passed');
    expect(() => inheritedSocket({ LISTEN_PID: '7', LISTEN_FDS: '2' }, 7)).toThrow('2 sockets were passed');
  });
});
