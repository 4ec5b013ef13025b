import type { PortConfig, PortConfig_PublishMode, ServiceSpec } from '../../../api/index.js';
import type { PrivatePort } from './private-ports.js';

export function publishedPorts(spec: ServiceSpec, mode: PortConfig_PublishMode): ReadonlySet<string> {
  const ports = spec.endpoint?.ports ?? [];
  return new Set(fixedKeys(ports.filter((port) => port.publishMode === mode)));
}

export function fixedKeys(ports: readonly (PortConfig | PrivatePort)[]): readonly string[] {
  return ports.filter((port) => port.publishedPort !== 0).map(portKey);
}

export function portKey(port: PortConfig | PrivatePort): string {
  return `${port.publishedPort}/${port.protocol}`;
}
