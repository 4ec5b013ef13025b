// How to recognize a Traefik that users run themselves, instead of the swarm's proxy.
export const TRAEFIK_IMAGE = /(^|\/)traefik($|[:@])/;

/** With these settings Traefik asks for the services of the swarm, and not for the containers of its node. */
export const SWARM_PROVIDER = /providers[._](swarm|docker[._]swarmmode(?!=false))/i;
