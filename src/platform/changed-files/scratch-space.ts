import { statfsSync } from 'node:fs';

import { humanSize, refusal } from '../../base/index.js';

/** What stays free: the smaller of the two. It is twice that at which a node counts as full. */
const RESERVE = { share: 0.1, bytes: 4 * 2 ** 30, inodes: 2_000 };

/** Backups matter most on a nearly full disk, so the reserve is at most this share of what was free at the start. */
const FREE_SHARE = 0.75;

/** Other programs write too, so the disk is measured again after so many bytes. */
const MEASURED_BYTES = 8 * 2 ** 20;

/** Keeps copies from filling a disk. */
export class ScratchSpace {
  readonly #reserveBytes: number;
  #writtenBytes = 0;

  constructor(private readonly directory: string) {
    const { blocks, bavail, bsize } = statfsSync(directory);
    this.#reserveBytes = Math.ceil(
      Math.min(RESERVE.share * blocks * bsize, RESERVE.bytes, FREE_SHARE * bavail * bsize),
    );
  }

  check(bytes: number, inodes: number): void {
    const { bavail, bsize, files, ffree } = statfsSync(this.directory);
    const reserve = this.#reserveBytes;
    if (bytes + reserve > bavail * bsize) {
      const [needed, free, kept] = [bytes, bavail * bsize, reserve].map((size) => humanSize(BigInt(size)));
      throw refusal(
        `the changing files need ${needed} of scratch space, but the node has ${free} free and keeps ${kept} in reserve`,
      );
    }
    // File systems without a fixed number of inodes report none.
    if (files > 0 && inodes + Math.min(RESERVE.share * files, RESERVE.inodes) > ffree) {
      throw refusal(`the changing files need ${inodes} inodes of scratch space, but the node has only ${ffree} free`);
    }
  }

  use(bytes: number): void {
    this.#writtenBytes += bytes;
    if (this.#writtenBytes < MEASURED_BYTES) return;
    this.#writtenBytes = 0;
    this.check(0, 0);
  }
}
