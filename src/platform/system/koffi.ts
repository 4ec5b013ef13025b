import { createRequire } from 'node:module';

export type NativeArgument = number | Uint8Array | Int32Array;
export type NativeCall = (...args: NativeArgument[]) => number;

/** The part of the library Koffi that is used, for the system calls that Node.js lacks. */
export interface Koffi {
  load(path: string): { func(declaration: string): NativeCall };
  errno(): number;
}

/** Undefined if the library is not installed beside this program, or is not made for this machine. */
export function loadKoffi(program = process.argv[1] ?? ''): Koffi | undefined {
  const { arch } = process;
  try {
    return createRequire(program)(`@koromix/koffi-linux-${arch}/linux_${arch}/koffi.node`) as Koffi;
  } catch {
    return undefined;
  }
}
