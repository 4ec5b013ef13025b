import { hash } from 'node:crypto';

import {
  create,
  durationFromMs,
  PortConfig_PublishMode,
  RestartPolicy_RestartCondition,
  ServiceSpecSchema,
  UpdateConfig_FailureAction,
  UpdateConfig_UpdateOrder,
  type ProxySettings,
  type ServiceSpec,
} from '../../../api/index.js';
import { PROXY_LABEL } from '../../../specs/labels.js';
import { CLIENT_IP_LABEL, IPV6_LABEL, RELAYED_SUBNET } from '../../ports/model/index.js';
import { PROXY_NAME } from '../model/index.js';
import { MONITORING_FLAGS, TASK_COUNTERS_FLAG } from '../model/traefik-monitoring.js';
import {
  HEALTH_COMMAND,
  PLUGIN_FILES,
  PLUGIN_MODULE,
  PLUGIN_NAME,
  PROXY_FOLDER,
  STATUS_ADDRESS,
} from '../model/traefik.js';

/** The ports in the container. They are above 1023, because Traefik does not run as root. */
const PORTS = { http: 8080, https: 8443 };

/** The time for reading a whole request. Traefik's default of 60 s would end slow uploads. */
const READ_TIMEOUT = '1h';

/**
 * How long Traefik keeps accepting requests after its stop signal. Without this, it would drop a new connection whose
 * first request has not arrived yet.
 */
const ACCEPT_GRACE = '2s';

/** Covers ACCEPT_GRACE, and the 10 s for which Traefik then lets requests finish. */
const STOP_GRACE_MS = 15_000;

/** The spec of the proxy's global service. */
export function proxyServiceSpec(settings: ProxySettings): ServiceSpec {
  // A node writes the Traefik plugin when it creates a task. Nothing reads this variable: it only changes the spec, so
  // that the tasks are replaced when the plugin changes. Stored specs have the hash of exactly this form.
  const env = [`PLUGIN_VERSION=${hash('sha256', JSON.stringify([PLUGIN_FILES, false])).slice(0, 12)}`];
  const update = { parallelism: 1n, order: UpdateConfig_UpdateOrder.START_FIRST, monitor: durationFromMs(1_000) };
  const port = (publishedPort: number, targetPort: number) => ({
    publishedPort,
    targetPort,
    publishMode: PortConfig_PublishMode.INGRESS,
  });
  return create(ServiceSpecSchema, {
    annotations: { name: PROXY_NAME },
    mode: { case: 'global', value: {} },
    task: {
      runtime: { case: 'container', value: { ...containerOf(settings), env } },
      networks: [{ target: settings.networkId }],
      placement: { constraints: settings.constraints },
      restart: { condition: RestartPolicy_RestartCondition.ANY, delay: durationFromMs(1_000) },
    },
    update: { ...update, failureAction: UpdateConfig_FailureAction.PAUSE },
    rollback: update,
    endpoint: { ports: [port(settings.httpPort, PORTS.http), port(settings.httpsPort, PORTS.https)] },
  });
}

function containerOf({ image, trustedProxies, proxyProtocol }: ProxySettings) {
  const entryPoints = Object.entries(PORTS).flatMap(([name, port]) =>
    [
      `address=:${port}`,
      `transport.respondingtimeouts.readtimeout=${READ_TIMEOUT}`,
      `transport.lifecycle.requestacceptgracetimeout=${ACCEPT_GRACE}`,
      // Semicolons in a query are encoded, because Traefik's only alternative is to turn them into ampersands.
      'http.encodequerysemicolons=true',
      // The routes clean the paths.
      'http.sanitizepath=false',
      `proxyprotocol.trustedips=${[RELAYED_SUBNET, ...proxyProtocol].join(',')}`,
      ...(trustedProxies.length === 0 ? [] : [`forwardedheaders.trustedips=${trustedProxies.join(',')}`]),
    ].map((setting) => `--entrypoints.${name}.${setting}`),
  );
  return {
    image,
    labels: { [PROXY_LABEL]: 'true', [CLIENT_IP_LABEL]: 'keep', [IPV6_LABEL]: 'proxy-protocol' },
    command: ['traefik'],
    args: [
      '--global.checknewversion=false',
      ...entryPoints,
      `--entrypoints.status.address=${STATUS_ADDRESS}`,
      `--providers.file.directory=${PROXY_FOLDER}`,
      '--providers.providersthrottleduration=100ms',
      `--experimental.localplugins.${PLUGIN_NAME}.modulename=${PLUGIN_MODULE}`,
      ...MONITORING_FLAGS,
      TASK_COUNTERS_FLAG,
    ],
    dir: PROXY_FOLDER,
    user: '65534:65534',
    readOnly: true,
    capabilityDrop: ['ALL'],
    // During an update of a routed service, each request opens a new connection. Reusing sockets in TIME_WAIT keeps the
    // local ports from running out.
    sysctls: { 'net.ipv4.tcp_tw_reuse': '1' },
    stopGracePeriod: durationFromMs(STOP_GRACE_MS),
    healthcheck: {
      test: ['CMD', ...HEALTH_COMMAND],
      interval: durationFromMs(10_000),
      startPeriod: durationFromMs(60_000),
      startInterval: durationFromMs(500),
    },
  };
}
