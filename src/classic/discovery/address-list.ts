import { errorText, invalid } from '../../base/index.js';
import { readAddress } from './address.js';
import { expandRanges } from './ranges.js';

/** Parses the addresses of `nodes://`: separated by commas, with ranges allowed. @throws SwarmError InvalidArgument. */
export function addressesInUrl(text: string): readonly string[] {
  const addresses = addressesOf(text, (problem) => {
    return `${problem}, please check you are using the correct discovery (missing token:// ?)`;
  });
  if (addresses.length === 0) throw invalid('nodes:// names no engine: write nodes://host:port,host:port');
  return addresses;
}

/**
 * Parses the addresses in a file: one or more per line, with ranges allowed; `#` starts a comment.
 * @throws SwarmError InvalidArgument naming the line. A file with an error yields no addresses, rather than some of
 * them.
 */
export function addressesInFile(text: string, path: string): readonly string[] {
  const found = text.split('\n').flatMap((line, at) => {
    return addressesOf(line.replace(/#.*$/, ''), (problem) => `${path}, line ${at + 1}: ${problem}`);
  });
  return [...new Set(found)];
}

/** Checks addresses from a store or a hub. @throws SwarmError InvalidArgument for an invalid one. */
export function checkedAddresses(texts: readonly string[], where: string): readonly string[] {
  return [...new Set(texts.flatMap((text) => addressesOf(text, (problem) => `${where}: ${problem}`)))];
}

function addressesOf(text: string, explain: (problem: string) => string): readonly string[] {
  const patterns = text.split(/[\s,]+/).filter((item) => item !== '');
  return [...new Set(patterns.flatMap((pattern) => addressesOfPattern(pattern, explain)))];
}

function addressesOfPattern(pattern: string, explain: (problem: string) => string): readonly string[] {
  let texts: readonly string[];
  try {
    // Users often copy addresses together with the scheme that Docker's own flags need.
    texts = expandRanges(pattern.replace(/^tcp:\/\//, ''));
  } catch (error) {
    throw invalid(explain(errorText(error)));
  }
  return texts.map((text) => {
    const read = readAddress(text);
    if ('problem' in read) throw invalid(explain(read.problem));
    return read.address;
  });
}
