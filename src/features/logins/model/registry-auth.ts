import { parseImageReference } from '../../../api/index.js';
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
  // Engines want the URL alphabet with padding, which Node's base64url leaves out.
  const encoded = Buffer.from(JSON.stringify({ ...fields, serveraddress })).toString('base64');
  return encoded.replaceAll('+', '-').replaceAll('/', '_');
}
