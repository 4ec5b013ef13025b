import type { Feature } from '../feature.js';
import { FAILURES_LABEL } from './model/labels.js';

export const findings: Feature = { labels: { [FAILURES_LABEL]: { deploy: 'admin' } } };
