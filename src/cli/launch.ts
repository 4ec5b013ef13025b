import { runProgram } from './compiled-code.js';
import { tuneV8 } from './v8-flags.js';

/** Starts a bundled program. `parts`: names of the files that it may load later. */
export function launch(path: string, parts: readonly string[]): void {
  runProgram(path, parts, { withUsualFlags: tuneV8() });
}
