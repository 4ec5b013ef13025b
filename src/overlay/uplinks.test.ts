import { describe, expect, it } from 'vitest';

import { testFacts, testPlan, GATEWAY_BRIDGE } from './facts.test-helper.js';
import type { OverlayPlan } from './plan.js';
import { uplinkAddresses } from './uplinks.js';

const INGRESS = testPlan('ingress', 0);

function addresses(plans: readonly OverlayPlan[], wayOut = GATEWAY_BRIDGE): Record<string, string> {
  const facts = testFacts(plans);
  return Object.fromEntries(uplinkAddresses({ ...facts, spec: { ...facts.spec, wayOut } }));
}

describe('addresses of uplinks', () => {
  it('go only to the ingress network', () => {
    expect(addresses([INGRESS, testPlan('other', 1)])).toEqual({ ingress: '172.18.0.254' });
  });

  it('avoid a gateway at the end of the subnet', () => {
    expect(addresses([INGRESS], { ...GATEWAY_BRIDGE, gateway: '172.18.0.254' })).toEqual({ ingress: '172.18.0.253' });
  });

  it('differ while an ingress network is replaced by one whose number collides', () => {
    const plans = [INGRESS, testPlan('next', 128, { isIngress: true })];
    expect(addresses(plans)).toEqual({ ingress: '172.18.0.254', next: '172.18.0.253' });
  });
});
