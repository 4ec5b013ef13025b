/**
 * Whether a path is one of the host's time zone files. Many projects mount them, and reading them gives a task no
 * rights.
 */
export function isTimeZoneFile(path: string): boolean {
  return path === '/etc/localtime' || path === '/etc/timezone';
}
