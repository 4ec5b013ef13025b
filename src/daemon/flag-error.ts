import { Code, SwarmError, toSwarmError } from '../base/index.js';

/** Throws the error again, with the name of the flag that led to it. */
export function blameOn(flag: string): (error: unknown) => never {
  return (error) => {
    const { code, message } = toSwarmError(error);
    throw new SwarmError(code === Code.UNKNOWN ? Code.UNAVAILABLE : code, `${flag}: ${message}`, { cause: error });
  };
}

/**
 * Names the flag of the address where a node cannot listen. Other errors stay as they are.
 * @param addresses the addresses of the node, by flag.
 */
export function withListenFlag(error: unknown, addresses: Readonly<Record<string, string>>): unknown {
  if (!(error instanceof SwarmError)) return error;
  const found = Object.entries(addresses).find(([, address]) => address === error.details['listenAddress']);
  if (found === undefined) return error;
  return new SwarmError(error.code, `${found[0]}: ${error.message}: choose another address`, { cause: error });
}
