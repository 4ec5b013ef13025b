import { loginFields, namedImage, parseImageReference, SECRET_LOGIN_FIELDS } from '../../../api/index.js';
import { registryServer } from './registry-prefix.js';

/** With this user name, the password is an identity token. Source: Docker's credential helpers. */
export const TOKEN_USERNAME = '<token>';

export interface RegistryCredentials {
  readonly username: string;
  readonly password: string;
}

/** The credential helpers of a machine. */
export interface CredentialHelpers {
  /**
   * Runs `docker-credential-NAME get` with the server as its input, until it ends or the signal aborts.
   * @throws if the program cannot be run.
   */
  get(
    name: string,
    server: string,
    signal: AbortSignal,
  ): Promise<{ readonly exitCode: number; readonly output: string }>;
}

/** The `X-Registry-Auth` header for a pull of this image. */
export function registryAuthOf({ username, password }: RegistryCredentials, image: string): string {
  // The containerd image store uses credentials only if their server is spelled as in the image.
  const serveraddress = registryServer(parseImageReference(image).domain);
  const fields = username === TOKEN_USERNAME ? { identitytoken: password } : { username, password };
  return encodedLogin({ ...fields, serveraddress });
}

/** A login that names no registry gets that of the image which it is given with, so that it stays there. */
export function withServerAddress(registryAuth: string, image: string): string {
  const fields = loginFields(registryAuth);
  const domain = namedImage(image)?.domain;
  if (fields === undefined || domain === undefined || fields.get('serveraddress')) return registryAuth;
  if (!SECRET_LOGIN_FIELDS.some((name) => fields.get(name))) return registryAuth;
  return encodedLogin({ ...Object.fromEntries(fields), serveraddress: registryServer(domain) });
}

function encodedLogin(fields: object): string {
  // Engines want the URL alphabet with padding, which Node's base64url leaves out.
  return Buffer.from(JSON.stringify(fields)).toString('base64').replaceAll('+', '-').replaceAll('/', '_');
}
