/** Undefined for a value that means neither. YAML may turn a bare `on` or `off` into `true` or `false`. */
export function wantsAlerts(value = 'on'): boolean | undefined {
  if (/^(on|true)$/i.test(value)) return true;
  return /^(off|false)$/i.test(value) ? false : undefined;
}
