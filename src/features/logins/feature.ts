import { Registries } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const logins: Feature = {
  services: () => [{ service: Registries, reads: [Registries.method.listLogins] }],
};
