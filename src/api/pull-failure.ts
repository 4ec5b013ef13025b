import { Code, errorText, isSwarmError, SwarmError } from '../base/index.js';
import { HIDDEN, maskedText, withoutValues } from './hidden-text.js';
import { shortenReported } from './problem-report.js';
import { loginFields, SECRET_LOGIN_FIELDS } from './service-login.js';

/** The query of a URL has the account, or the signature that allows a download. */
const URL_QUERY = /(https?:\/\/[^\s"?]{1,2048}\?)[^\s"]+/g;

/** Why a pull failed, without credentials. Engines quote the URL and whatever the registry answered. */
export function pullFailure(error: unknown, registryAuth: string): string {
  const text = maskedText(errorText(error), () => HIDDEN).replace(URL_QUERY, `$1${HIDDEN}`);
  return shortenReported(withoutValues(text, credentialsIn(registryAuth)).replace(/\s+/g, ' ').trim());
}

/** Adds the reason to the engine's "No such image". Those words stay first, because clients and managers look for them. */
export function withPullFailure(error: unknown, failure: string | undefined): unknown {
  if (failure === undefined || !isSwarmError(error, Code.NOT_FOUND) || !/^no such image/i.test(error.message))
    return error;
  return new SwarmError(Code.NOT_FOUND, `${error.message}: the pull failed: ${failure}`, { cause: error });
}

/** The secrets of an `X-Registry-Auth` header, also as a registry receives them. */
function credentialsIn(registryAuth: string): readonly string[] {
  const fields = loginFields(registryAuth);
  // Engines ignore a header that they cannot read.
  if (fields === undefined) return [registryAuth];
  const basic = Buffer.from(`${fields.get('username')}:${fields.get('password')}`).toString('base64');
  return [registryAuth, basic, ...SECRET_LOGIN_FIELDS.map((name) => fields.get(name) ?? '')];
}
