import type { SetLoginRequest } from '../../../api/index.js';
import { invalid } from '../../../base/index.js';
import { registryPrefix, type Login } from '../model/index.js';

/**
 * The longest password, which each new task carries. Key files and tokens of cloud providers have about 3,000
 * characters.
 */
const PASSWORD_LENGTH_MAX = 16 * 1024;

/** Validates a request. Errors quote no value, because a password may be in the wrong field. */
export function requestedLogin({ prefix, username, password, helper }: SetLoginRequest): Login {
  const login = {
    prefix: registryPrefix(prefix),
    username: username.trim(),
    password,
    helper: helperName(helper),
    error: '',
  };
  if (login.helper !== '') {
    if (username === '' && password === '') return login;
    throw invalid('helper: gives the user name and the password itself; leave out either it or them');
  }
  if (!/^[^\p{Cc}:]{1,256}$/u.test(login.username)) {
    throw invalid('username: must have 1 to 256 characters, and no colon or control character');
  }
  if (password === '' || password.length > PASSWORD_LENGTH_MAX) {
    throw invalid(`password: must have 1 to ${PASSWORD_LENGTH_MAX} characters`);
  }
  return login;
}

export function helperName(text: string): string {
  const name = text.trim().replace(/^docker-credential-(?=.)/, '');
  if (/^[a-z0-9-]{0,64}$/.test(name)) return name;
  throw invalid(
    'helper: must have at most 64 lowercase letters, digits and dashes, such as ecr-login for the program ' +
      'docker-credential-ecr-login in the PATH of swarmd',
  );
}
