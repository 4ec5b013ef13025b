import { describe, expect, it } from 'vitest';

import { testFacts, testPlan, GATEWAY_BRIDGE } from './facts.test-helper.js';
import { MACVLAN_VETH, type OverlayPlan } from './plan.js';
import { uplinkAddresses } from './uplinks.js';

const INGRESS = testPlan('ingress', 0);

/** Networks whose names begin with `old` have a macvlan. */
function addresses(plans: readonly OverlayPlan[], wayOut = GATEWAY_BRIDGE): Record<string, string> {
  const macvlan = [{ kind: 'veth', name: MACVLAN_VETH, mtu: 1_450 }] as const;
  const facts = testFacts(plans, { 'network old1': macvlan, 'network old2': macvlan });
  return Object.fromEntries(uplinkAddresses({ ...facts, spec: { ...facts.spec, wayOut } }));
}

describe('addresses of uplinks', () => {
  it('go to the ingress network, and to networks with a macvlan unless they are internal', () => {
    const plans = [INGRESS, testPlan('new', 1), testPlan('old1', 2), testPlan('old2', 3, { isInternal: true })];
    expect(addresses(plans)).toEqual({ ingress: '172.18.0.254', old1: '172.18.0.252' });
  });

  it('avoid a gateway at the end of the subnet', () => {
    expect(addresses([INGRESS], { ...GATEWAY_BRIDGE, gateway: '172.18.0.254' })).toEqual({ ingress: '172.18.0.253' });
  });

  it('differ if the numbers of networks collide, and the ingress network keeps its own', () => {
    const plans = [testPlan('old1', 128), testPlan('old2', 1), INGRESS];
    expect(addresses(plans)).toEqual({ ingress: '172.18.0.254', old1: '172.18.0.253', old2: '172.18.0.252' });
  });
});
