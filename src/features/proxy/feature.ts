import { parseSwitch, SiteCertificates, SwarmProxy } from '../../api/index.js';
import { COMPOSE_ABILITY } from '../../specs/abilities.js';
import type { Feature } from '../feature.js';
import { parseCheck, parseCheckTimeoutMs } from './model/check-labels.js';
import {
  CHECK_LABEL,
  CHECK_TIMEOUT_LABEL,
  checkedHosts,
  HOST_LABEL,
  HTTPS_LABEL,
  PROXY_LABEL,
} from './model/labels.js';

export const proxy: Feature = {
  labels: {
    [HOST_LABEL]: {
      deploy: 'checked',
      place: 'service',
      check: (_value, spec) => checkedHosts(spec).length > 0,
      loss: 'the proxy gets no new routes and certificates, and its new tasks do not start',
      ability: COMPOSE_ABILITY,
    },
    [HTTPS_LABEL]: { deploy: 'free', place: 'service', check: (value) => !parseSwitch(HTTPS_LABEL, value) },
    [PROXY_LABEL]: { deploy: 'admin', place: 'container' },
    [CHECK_LABEL]: { deploy: 'free', place: 'service', check: (value) => parseCheck(value) !== true },
    [CHECK_TIMEOUT_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: (value) => parseCheckTimeoutMs(value) !== undefined,
    },
  },
  services: () => [
    {
      service: SwarmProxy,
      reads: [SwarmProxy.method.readProxy, SwarmProxy.method.checkUrls],
      repeatable: [SwarmProxy.method.enableProxy, SwarmProxy.method.disableProxy],
    },
    { service: SiteCertificates, reads: [SiteCertificates.method.listCertificates] },
  ],
};
