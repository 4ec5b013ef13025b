import { openSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { rename, rm, writeFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { dirname } from 'node:path';
import { getHeapSpaceStatistics } from 'node:v8';
import { Script } from 'node:vm';
import { crc32 } from 'node:zlib';

/** A run saves its compiled code if there is this much more of it than when it was last saved. */
const WORTH_SAVING = 1.3;

/**
 * When a run saves its compiled code, counted from the last file it loaded; sooner if it ends. Later on, V8 drops what
 * has not run for a while, and with it what the next start needs.
 */
const SAVE_AFTER_MS = 5_000;

/** The file starts with the size of all compiled code in the run that saved it, as a double. */
const HEAD_BYTES = 8;

/** The file ends with the CRC-32 of the code. V8 does not check it, and crashes on damaged code. */
const CHECKSUM_BYTES = 4;

/** The function in a file of a bundled program. Files load each other by names that start with `./`. */
type ProgramFile = (require: NodeJS.Require, path: string, exports: object) => void;

/**
 * Runs a bundled program with the code that earlier runs compiled and saved beside its files. Node.js has such a cache
 * too, but it omits functions that are first called after the start, and most are.
 * @param parts names of the files that the program may load later.
 */
export function runProgram(path: string, parts: readonly string[], saveAfterMs = SAVE_AFTER_MS): void {
  const directory = dirname(path);
  // An update replaces the files of a program that runs. Open files stay readable.
  const opened = new Map(parts.map((name) => `${directory}/${name}`).map((part) => [part, openSync(part, 'r')]));
  const outside = createRequire(path);
  const require = (id: string): unknown => (id.startsWith('./') ? load(directory + id.slice(1)) : outside(id));
  const unsaved = new Set<CompiledScript>();
  const loaded = new Map<string, object>();
  process.on('exit', () => {
    const bytes = compiledBytes();
    for (const script of unsaved) script.saveAtExit(bytes);
  });
  const saving = setTimeout(() => {
    const bytes = compiledBytes();
    for (const script of unsaved) void script.save(bytes).then(() => unsaved.delete(script));
  }, saveAfterMs).unref();
  load(path);

  function load(file: string): object {
    const known = loaded.get(file);
    if (known !== undefined) return known;
    const exports = {};
    loaded.set(file, exports);
    const script = new CompiledScript(file, opened.get(file));
    unsaved.add(script);
    saving.refresh();
    const run = script.code.runInThisContext() as ProgramFile;
    run(Object.assign(require, outside), file, exports);
    return exports;
  }
}

/** The size of the space in which V8 keeps bytecode. The exact figure would take a walk through the whole heap. */
function compiledBytes(): number {
  return getHeapSpaceStatistics().find(({ space_name: name }) => name === 'trusted_space')?.space_used_size ?? 0;
}

class CompiledScript {
  readonly code: Script;
  readonly #savedPath: string;
  /** The file is replaced atomically by this one, because other runs may be reading it. */
  readonly #nextPath: string;
  /** The size of all compiled code in the run that saved this script. */
  readonly #savedBytes: number;

  constructor(path: string, opened: number | undefined) {
    this.#savedPath = `${path}.compiled`;
    this.#nextPath = `${this.#savedPath}.${process.pid}`;
    const saved = read(this.#savedPath);
    // V8 rejects code that was compiled by another version, for another processor or with other flags.
    this.code = new Script(readFileSync(opened ?? path, 'utf8'), {
      filename: path,
      ...(saved === undefined ? {} : { cachedData: saved.code }),
    });
    this.#savedBytes = saved === undefined || this.code.cachedDataRejected === true ? 0 : saved.bytes;
  }

  /** Does not block a program that runs on, whose disk may stall. Does nothing if this user may not write there. */
  async save(bytes: number): Promise<void> {
    if (!this.#isWorthSaving(bytes)) return;
    try {
      await writeFile(this.#nextPath, this.#content(bytes));
      await rename(this.#nextPath, this.#savedPath);
    } catch {
      await rm(this.#nextPath, { force: true }).catch(() => undefined);
    }
  }

  saveAtExit(bytes: number): void {
    if (!this.#isWorthSaving(bytes)) return;
    try {
      writeFileSync(this.#nextPath, this.#content(bytes));
      renameSync(this.#nextPath, this.#savedPath);
    } catch {
      rmSync(this.#nextPath, { force: true });
    }
  }

  /** Whether the run has compiled much more than the one that saved this script last. */
  #isWorthSaving(bytes: number): boolean {
    return bytes > WORTH_SAVING * this.#savedBytes;
  }

  #content(bytes: number): Buffer {
    const head = Buffer.alloc(HEAD_BYTES);
    head.writeDoubleLE(bytes);
    const code = this.code.createCachedData();
    return Buffer.concat([head, code, checksumOf(code)]);
  }
}

function read(path: string): { readonly bytes: number; readonly code: Buffer } | undefined {
  try {
    const file = readFileSync(path);
    const code = file.subarray(HEAD_BYTES, -CHECKSUM_BYTES);
    return checksumOf(code).equals(file.subarray(-CHECKSUM_BYTES)) ? { bytes: file.readDoubleLE(), code } : undefined;
  } catch {
    return undefined;
  }
}

function checksumOf(code: Buffer): Buffer {
  const checksum = Buffer.alloc(CHECKSUM_BYTES);
  checksum.writeUInt32LE(crc32(code));
  return checksum;
}
