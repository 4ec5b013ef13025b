import { HIDDEN, maskedSettings, shortenReported } from '../../../api/index.js';
import { errorText, within, type Clock } from '../../../base/index.js';
import { registryServer, type CredentialHelpers, type Login, type RegistryCredentials } from '../model/index.js';

/** The timeout for a credential helper. Tasks may be waiting for its answer. */
export const HELPER_TIMEOUT_MS = 10_000;

/** Source: the protocol of Docker's credential helpers. */
const NOT_FOUND = 'credentials not found in native keychain';

export interface HelperDeps {
  readonly clock: Clock;
  readonly credentialHelpers?: CredentialHelpers;
}

export interface HelperAnswer {
  readonly credentials?: RegistryCredentials;
  /** Empty if there are credentials. */
  readonly error: string;
  /** The helper works, and has no login for that registry. */
  readonly hasNone?: true;
}

/** Rejects only with the signal's reason. */
export async function askHelper(
  { helper, prefix }: Pick<Login, 'helper' | 'prefix'>,
  { clock, credentialHelpers }: HelperDeps,
  signal: AbortSignal,
): Promise<HelperAnswer> {
  const failed = (reason: string): HelperAnswer => ({
    error: shortenReported(`docker-credential-${helper}: ${reason}`),
  });
  if (credentialHelpers === undefined) return failed('this manager runs no programs');
  try {
    const { exitCode, output } = await within(clock, HELPER_TIMEOUT_MS, signal, (limited) =>
      credentialHelpers.get(helper, registryServer(prefix), limited),
    );
    if (exitCode !== 0) {
      return {
        ...failed(`exit code ${exitCode}${complaintIn(output)}`),
        ...(output.trim() === NOT_FOUND && { hasNone: true }),
      };
    }
    const credentials = credentialsIn(output);
    return credentials === undefined ? failed('printed no JSON with Username and Secret') : { credentials, error: '' };
  } catch (error) {
    signal.throwIfAborted();
    return failed(errorText(error));
  }
}

/**
 * The part of a helper's output that is safe to show. Helpers print errors and tokens to the same stream, so only a
 * sentence is quoted, without its long words.
 */
function complaintIn(output: string): string {
  const [line = ''] = output.trim().split(/\p{Cc}/u);
  if (!line.includes(' ') || line.includes('{')) return '';
  return `: ${maskedSettings(line, () => HIDDEN).replace(/\S{20,}/g, HIDDEN)}`;
}

function credentialsIn(output: string): RegistryCredentials | undefined {
  try {
    // Docker reads these names in any case.
    const given = Object.entries(JSON.parse(output.trim()) as Record<string, unknown>);
    const { username, secret } = Object.fromEntries(given.map(([name, value]) => [name.toLowerCase(), value]));
    return typeof username === 'string' && typeof secret === 'string' && secret !== ''
      ? { username, password: secret }
      : undefined;
  } catch {
    return undefined;
  }
}
