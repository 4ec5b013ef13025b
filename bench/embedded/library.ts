import type * as Library from '../../src/embed/index.js';

/** Not a literal, so that the compiler needs no built package. */
const NAME: string = 'swarmkit-ts/node';

/** The bundled library, as programs import it. */
export async function importLibrary(): Promise<typeof Library> {
  return (await import(NAME)) as typeof Library;
}
