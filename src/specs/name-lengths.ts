/** Length of a DNS label. Source: RFC 1035. */
export const OBJECT_NAME_LENGTH_MAX = 63;

/** Source: SwarmKit. */
export const PAYLOAD_NAME_LENGTH_MAX = 64;
