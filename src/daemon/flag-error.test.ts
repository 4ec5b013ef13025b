import { expect, it } from 'vitest';

import { Code, errorText, SwarmError } from '../base/index.js';
import { blameOn, withListenFlag } from './flag-error.js';

const ADDRESSES = { '--listen-remote-api': '0.0.0.0:4242', '--listen-control-api': '/run/swarmd.sock' };

it('an address where nobody can listen is reported with its flag', async () => {
  const message = 'listen tcp 0.0.0.0:4242: bind: address already in use';
  const refused = (listenAddress: string): SwarmError =>
    new SwarmError(Code.FAILED_PRECONDITION, message, { details: { listenAddress } });
  expect(errorText(withListenFlag(refused('0.0.0.0:4242'), ADDRESSES))).toBe(
    `--listen-remote-api: ${message}: choose another address`,
  );
  const others = [refused('0.0.0.0:1'), new Error(message)];
  expect(others.map((error) => withListenFlag(error, ADDRESSES))).toEqual(others);
  await expect(Promise.reject(refused('x')).catch(blameOn('--engine-api'))).rejects.toMatchObject({
    code: Code.FAILED_PRECONDITION,
    message: `--engine-api: ${message}`,
  });
});
