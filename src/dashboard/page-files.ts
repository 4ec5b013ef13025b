/** The files of the page, as built. They are the same for everybody and contain no data of the swarm. */
export const PAGE_FILES = {
  '/': { name: 'index.html', type: 'text/html; charset=utf-8' },
  '/page.js': { name: 'page.js', type: 'text/javascript; charset=utf-8' },
  '/page.css': { name: 'page.css', type: 'text/css; charset=utf-8' },
  '/terminal.html': { name: 'terminal.html', type: 'text/html; charset=utf-8' },
  '/terminal.js': { name: 'terminal.js', type: 'text/javascript; charset=utf-8' },
  '/terminal.css': { name: 'terminal.css', type: 'text/css; charset=utf-8' },
  '/icon.svg': { name: 'icon.svg', type: 'image/svg+xml' },
} as const;

/** Untrusted text can be shown but never executed: no inline scripts, no markup from strings, no external resources. */
const POLICY = [
  "default-src 'none'",
  "script-src 'self'",
  "style-src 'self'",
  "img-src 'self'",
  "connect-src 'self'",
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join('; ');

/** Sent with every response. */
export const HEADERS: Readonly<Record<string, string>> = {
  'Content-Security-Policy': POLICY,
  'X-Content-Type-Options': 'nosniff',
  'Referrer-Policy': 'no-referrer',
  'Cross-Origin-Opener-Policy': 'same-origin',
  'Cross-Origin-Resource-Policy': 'same-origin',
  'Cache-Control': 'no-store',
};

/** Only the terminal's page may have inline styles, with which xterm.js draws. */
export function headersOfFile(path: keyof typeof PAGE_FILES): Readonly<Record<string, string>> {
  const policy = path === '/terminal.html' ? POLICY.replace("style-src 'self'", "$& 'unsafe-inline'") : POLICY;
  return { 'Content-Type': PAGE_FILES[path].type, 'Content-Security-Policy': policy };
}
