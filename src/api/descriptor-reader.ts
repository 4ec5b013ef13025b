import { WireType } from '@bufbuild/protobuf/wire';

import { VarintReader } from '../base/index.js';

const LENGTH_DELIMITED: number = WireType.LengthDelimited;

/** A length-delimited field in an encoded message: it starts at `begin`, and its content is between `from` and `to`. */
export interface Section {
  readonly no: number;
  readonly begin: number;
  readonly from: number;
  readonly to: number;
}

/** Finds parts of an encoded FileDescriptorProto without decoding the others. */
export class DescriptorReader {
  /** The length-delimited fields of the file itself. */
  readonly declarations: readonly Section[];
  readonly #bytes: Buffer;

  constructor(encoded: string) {
    this.#bytes = Buffer.from(encoded, 'base64');
    this.declarations = this.sections({ from: 0, to: this.#bytes.length });
  }

  /** The length-delimited fields within a field. All others are varints. */
  sections({ from, to }: Pick<Section, 'from' | 'to'>): readonly Section[] {
    const found: Section[] = [];
    const reader = new VarintReader(this.#bytes);
    reader.at = from;
    while (reader.at < to) {
      const begin = reader.at;
      const tag = reader.number();
      if ((tag & 7) !== LENGTH_DELIMITED) {
        reader.skipNumber();
        continue;
      }
      const end = reader.endOfString();
      found.push({ no: tag >>> 3, begin, from: reader.at, to: end });
      reader.at = end;
    }
    return found;
  }

  /** The content as text, empty if the field is missing. */
  text(section: Section | undefined): string {
    return section === undefined ? '' : this.#bytes.toString('utf8', section.from, section.to);
  }

  hex({ from, to }: Section): string {
    return this.#bytes.toString('hex', from, to);
  }

  /** A message with only these fields. */
  encode(sections: readonly Section[]): Uint8Array {
    return Buffer.concat(sections.map(({ begin, to }) => this.#bytes.subarray(begin, to)));
  }
}
