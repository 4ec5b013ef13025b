/**
 * Debian's Docker programs can be loaded at any address. So each start begins with the correction of some 244,000
 * pointers, which takes longer than the rest, and an engine starts itself three times per container. In the copies that
 * are made here, these pointers are correct for one address. Everything else is unchanged.
 */
import { chmodSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';

import { runDirectory } from './scratch.js';

/** Where Linux programs with a fixed address usually are. */
const ADDRESS = 0x40_0000n;

/** The part of the file format that matters here: see elf(5), and the psABI of x86-64 for relocations. */
const ELF = {
  magic: 0x7f_45_4c_46,
  type: { fixed: 2, movable: 3 },
  x86: 62,
  segment: { bytes: 56n, load: 1, dynamic: 2, stack: 0x6474_e551 },
  symbol: { bytes: 24n, threadLocal: 6, reservedSections: 0xff00 },
  relocation: { bytes: 24n, indirect: 37n },
  tag: {
    jumpBytes: 2n,
    strings: 5n,
    symbols: 6n,
    relocations: 7n,
    relocationBytes: 8n,
    jumps: 23n,
    relativeCount: 0x6fff_fff9n,
    flags: 0x6fff_fffbn,
    /** All whose value is an address. */
    addresses: [3n, 4n, 5n, 6n, 7n, 12n, 13n, 23n, 25n, 26n, 0x6fff_fef5n, 0x6fff_fff0n, 0x6fff_fffcn, 0x6fff_fffen],
  },
  movableFlag: 0x0800_0000n,
} as const;

/** Makes a copy of the program for this test run if the program can be loaded at any address. */
export function copyWithFixedAddress(path: string): void {
  if (!existsSync(path)) return;
  const file = readFileSync(path);
  const isMovable = file.readUInt32BE(0) === ELF.magic && file.readUInt16LE(16) === ELF.type.movable;
  if (!isMovable || file.readUInt16LE(18) !== ELF.x86) return;
  const program = new MovableProgram(file);
  if (!program.isAsDebians) return;
  program.fix();
  const copy = copyOf(path);
  mkdirSync(dirname(copy), { recursive: true });
  writeFileSync(copy, file);
  chmodSync(copy, 0o755);
}

/** The copy with a fixed address if there is one, else the program itself. */
export function quickToStart(path: string): string {
  const copy = copyOf(path);
  return existsSync(copy) ? copy : path;
}

function copyOf(path: string): string {
  return join(runDirectory(), 'programs', path);
}

interface Segment {
  /** Position of its header. */
  readonly at: bigint;
  readonly type: number;
  readonly offset: bigint;
  readonly address: bigint;
  readonly bytes: bigint;
}

class MovableProgram {
  readonly #file: Buffer;
  readonly #segments: readonly Segment[];
  /** Positions of the values in the dynamic section, by tag. */
  readonly #tags = new Map<bigint, bigint>();

  constructor(file: Buffer) {
    this.#file = file;
    const first = this.#read(32n);
    this.#segments = Array.from({ length: file.readUInt16LE(56) }, (_, index) => {
      const at = first + BigInt(index) * ELF.segment.bytes;
      const [offset, address, bytes] = [this.#read(at + 8n), this.#read(at + 16n), this.#read(at + 32n)];
      return { at, type: file.readUInt32LE(Number(at)), offset, address, bytes };
    });
    const dynamic = this.#segments.find(({ type }) => type === ELF.segment.dynamic);
    for (let at = dynamic?.offset ?? 0n; this.#read(at) !== 0n; at += 16n) this.#tags.set(this.#read(at), at + 8n);
  }

  /** Other linkers, such as that of conda-forge's CLI, leave out what {@link fix} needs. */
  get isAsDebians(): boolean {
    const { addresses: _, ...needed } = ELF.tag;
    return Object.values(needed).every((tag) => this.#tags.has(tag));
  }

  fix(): void {
    this.#correctPointers();
    this.#moveRelocations(ELF.tag.relocations, ELF.tag.relocationBytes);
    this.#moveRelocations(ELF.tag.jumps, ELF.tag.jumpBytes);
    this.#moveSymbols();
    for (const tag of ELF.tag.addresses) if (this.#tags.has(tag)) this.#move(this.#at(tag));
    this.#write(this.#at(ELF.tag.flags), this.#value(ELF.tag.flags) & ~ELF.movableFlag);
    for (const { at, type } of this.#segments) {
      // The stack has no address in the file.
      if (type === ELF.segment.stack) continue;
      this.#move(at + 16n);
      this.#move(at + 24n);
    }
    this.#move(24n);
    this.#file.writeUInt16LE(ELF.type.fixed, 16);
  }

  /** Does what the loader does at each start, and takes these relocations out of the list. They are its first ones. */
  #correctPointers(): void {
    const count = this.#value(ELF.tag.relativeCount);
    const bytes = count * ELF.relocation.bytes;
    const first = this.#positionOf(this.#value(ELF.tag.relocations));
    for (let at = first; at < first + bytes; at += ELF.relocation.bytes) {
      this.#write(this.#positionOf(this.#read(at)), this.#read(at + 16n) + ADDRESS);
    }
    this.#write(this.#at(ELF.tag.relocations), this.#value(ELF.tag.relocations) + bytes);
    this.#write(this.#at(ELF.tag.relocationBytes), this.#value(ELF.tag.relocationBytes) - bytes);
    this.#write(this.#at(ELF.tag.relativeCount), 0n);
  }

  /** Moves the places that the loader fills in, and what they hold until then. */
  #moveRelocations(list: bigint, bytes: bigint): void {
    const first = this.#positionOf(this.#value(list));
    for (let at = first; at < first + this.#value(bytes); at += ELF.relocation.bytes) {
      if (list === ELF.tag.jumps) this.#move(this.#positionOf(this.#read(at)));
      this.#move(at);
      if ((this.#read(at + 8n) & 0xffff_ffffn) === ELF.relocation.indirect) this.#move(at + 16n);
    }
  }

  #moveSymbols(): void {
    // The names come directly after the symbols.
    const end = this.#positionOf(this.#value(ELF.tag.strings));
    for (let at = this.#positionOf(this.#value(ELF.tag.symbols)); at < end; at += ELF.symbol.bytes) {
      const type = this.#file.readUInt8(Number(at) + 4) & 15;
      const section = this.#file.readUInt16LE(Number(at) + 6);
      const hasAddress = section > 0 && section < ELF.symbol.reservedSections && type !== ELF.symbol.threadLocal;
      if (hasAddress) this.#move(at + 8n);
    }
  }

  #positionOf(address: bigint): bigint {
    const segment = this.#segments.find(
      (one) => one.type === ELF.segment.load && address >= one.address && address < one.address + one.bytes,
    );
    if (segment === undefined) throw new Error(`the program's file has nothing for address ${address}`);
    return address - segment.address + segment.offset;
  }

  #at(tag: bigint): bigint {
    const at = this.#tags.get(tag);
    if (at === undefined) throw new Error(`the program's dynamic section has no tag ${tag}`);
    return at;
  }

  #value(tag: bigint): bigint {
    return this.#read(this.#at(tag));
  }

  #move(at: bigint): void {
    this.#write(at, this.#read(at) + ADDRESS);
  }

  #read(at: bigint): bigint {
    return this.#file.readBigUInt64LE(Number(at));
  }

  #write(at: bigint, value: bigint): void {
    this.#file.writeBigUInt64LE(value, Number(at));
  }
}
