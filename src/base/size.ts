const SIZE_UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** Formats bytes with a suitable unit: `512 MiB`. */
export function humanSize(bytes: bigint): string {
  let value = Number(bytes);
  let unit = 0;
  while (value >= 1024 && unit < SIZE_UNITS.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${Number(value.toPrecision(4))} ${SIZE_UNITS[unit]}`;
}

const SIZE = /^(\d+\.?\d*|\.\d+) ?(?:([kmgtp])i?b?|b)?$/;

/**
 * Bytes of a text such as `512m`, `1.5g` or `64KiB`; undefined for any other. Units ignore case, and are powers of
 * 1024, as Docker's are for memory and tmpfs mounts.
 */
export function readSize(text: string): number | undefined {
  const [, amount, unit = 'b'] = SIZE.exec(text.toLowerCase()) ?? [];
  return amount === undefined ? undefined : Math.trunc(Number(amount) * 1024 ** 'bkmgtp'.indexOf(unit));
}
