import { BRIDGE } from './links.js';
import { HALF_CLOSED_S } from './rules.js';
import type { Settings } from './settings.js';

/** The kernel's settings in a network's namespace. Some exist only once a module is loaded. */
export const NETWORK_SETTINGS: Settings = {
  'ipv4/ip_forward': 1,
  // A tunnel's own "fragmentation needed" keeps the connection of the packet that caused it, so NAT garbles it. But the
  // tunnel also notes the size in the route. With this, the balancer then answers the repeated packet itself.
  'ipv4/ip_forward_use_pmtu': 1,
  // Containers must reach other subnets through their gateway.
  'ipv4/conf/all/send_redirects': 0,
  [`ipv4/conf/${BRIDGE}/send_redirects`]: 0,
  // Tells the containers here when the bridge gets another MAC address.
  [`ipv4/conf/${BRIDGE}/arp_notify`]: 1,
  // The rules would send bridged packets back to their origin, and the bridge drops such packets.
  'bridge/bridge-nf-call-iptables': 0,
  'netfilter/nf_conntrack_tcp_timeout_close_wait': HALF_CLOSED_S,
  // A client that repeats an unanswered SYN, or uses its port again, must not stay with a dead task.
  'netfilter/nf_conntrack_tcp_timeout_syn_sent': 2,
  // Nor one that uses the port of a connection that was reset. The kernel's default is 10.
  'netfilter/nf_conntrack_tcp_timeout_close': 1,
  // A packet outside the window would not be translated, and so reset its connection.
  'netfilter/nf_conntrack_tcp_be_liberal': 1,
};
