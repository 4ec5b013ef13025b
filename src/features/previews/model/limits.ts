// What a client leaves out of a preview, and the leader refuses in one.

/** Labels with which a service would act on a schedule, or take requests that are meant for production. */
const LEFT_OUT_LABEL =
  /^(com\.swarmkit\.(cron|backup|publish|client-ip|ipv6|listen|host\.redirect)|traefik|caddy(_\d+)?)(\.|$)/i;

export function isLeftOutLabel(label: string): boolean {
  return LEFT_OUT_LABEL.test(label);
}

/** The host name of a preview's site. It contains the preview's name, so it cannot collide with production. */
export function previewHost(name: string, stack: string): string {
  const hasIt = new RegExp(`(^|[.-])${stack}[.-]`, 'i').test(name);
  return hasIt ? name : name.replace(/^(\*\.)?/, `$1${stack}.`);
}
