// Patterns that recognize a Traefik which users run themselves, instead of the swarm's proxy.
export const TRAEFIK_IMAGE = /(^|\/)traefik($|[:@])/;

/** Matches the flags and variables that make Traefik discover the swarm's services, not its node's containers. */
export const SWARM_PROVIDER = /providers[._](swarm|docker[._]swarmmode(?!=false))/i;
