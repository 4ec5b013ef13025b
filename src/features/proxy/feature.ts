import { parseSwitch, SiteCertificates, SwarmProxy } from '../../api/index.js';
import { PROXY_LABEL } from '../../specs/labels.js';
import type { Feature, Label } from '../feature.js';
import {
  AUTH_LABEL,
  CHECK_LABEL,
  CHECK_TIMEOUT_LABEL,
  checkCompanionLabel,
  checkedHosts,
  HOST_LABEL,
  HTTP2_LABEL,
  HTTPS_LABEL,
  parseCheck,
  parseCheckTimeoutMs,
  parseSticky,
  REDIRECT_LABEL,
  STICKY_LABEL,
} from './model/labels.js';

/**
 * Declares the proxy's labels and RPC services. For each label: which role may set it, how it is validated, and what
 * goes wrong under a stock leader (`loss`).
 */
export const proxy: Feature = {
  labels: {
    [HOST_LABEL]: {
      deploy: 'checked',
      place: 'service',
      check: (_value, spec) => checkedHosts(spec).length > 0,
      loss: 'the proxy gets no new routes and certificates, and its new tasks do not start',
      isLossTolerated: true,
    },
    [HTTPS_LABEL]: { deploy: 'free', place: 'service', check: (value) => !parseSwitch(HTTPS_LABEL, value) },
    ...companionLabel(REDIRECT_LABEL, 'checked', 'its redirects may answer 404'),
    ...companionLabel(AUTH_LABEL, 'free', 'a new label may leave the site without a password'),
    ...companionLabel(HTTP2_LABEL, 'free', 'the proxy may connect to it with HTTP/1.1'),
    [STICKY_LABEL]: {
      deploy: 'free',
      place: 'service',
      check: (value, spec) => parseSticky(value) && checkCompanionLabel(STICKY_LABEL, value, spec),
      loss: "a client's requests may reach different tasks",
      isLossTolerated: true,
    },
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

/** Declares a label that has an effect only on a service that also has the host label. */
function companionLabel(label: string, deploy: Label['deploy'], loss: string): Record<string, Label> {
  const check: Label['check'] = (value, spec) => checkCompanionLabel(label, value, spec);
  return { [label]: { deploy, place: 'service', check, loss, isLossTolerated: true } };
}
