/** Whether the path is the directory or lies below it. */
export function isWithin(path: string, directory: string): boolean {
  return `${path}/`.startsWith(directory.replace(/\/*$/, '/'));
}
