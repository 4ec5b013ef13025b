import { equals } from '@bufbuild/protobuf';

import {
  create,
  EndpointSchema,
  type Endpoint,
  type Endpoint_VirtualIP,
  type PortConfig,
  type Service,
} from '../../api/index.js';

export interface ServiceResources {
  readonly ports: readonly PortConfig[];
  readonly virtualIps: readonly Endpoint_VirtualIP[];
}

/**
 * The endpoint to write; undefined when the service already has it. A service without published ports and addresses
 * gets none, as in SwarmKit.
 */
export function endpointToWrite(service: Service, resources: ServiceResources): Endpoint | undefined {
  const present = service.endpoint;
  if (present === undefined && resources.ports.length === 0 && resources.virtualIps.length === 0) return undefined;
  const wanted: Endpoint = {
    ...(present ?? create(EndpointSchema)),
    spec: service.spec?.endpoint,
    ports: [...resources.ports],
    virtualIps: [...resources.virtualIps],
  };
  if (present !== undefined && equals(EndpointSchema, present, wanted)) {
    return undefined;
  }
  return wanted;
}
