/** Many projects mount these from the host, and reading them gives a task no rights there. */
export function isTimeZoneFile(path: string): boolean {
  return path === '/etc/localtime' || path === '/etc/timezone';
}
