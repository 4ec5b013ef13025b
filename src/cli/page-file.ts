import { fileURLToPath } from 'node:url';

import { HeldFiles } from '../platform/storage/held-files.js';

/** Directory of the dashboard's page beside the bundled programs. */
const PAGE = fileURLToPath(new URL('./dashboard', import.meta.url));

/** Reads the files of the page that belongs to this program, also after an installation has brought another. */
export function openPage(): (name: string) => Promise<Uint8Array> {
  const files = new HeldFiles(PAGE);
  return (name) => Promise.resolve(files.read(name));
}
