import type { Feature } from '../feature.js';
import { LOG_FAULT_LABEL } from './model/labels.js';

export const operator: Feature = { labels: { [LOG_FAULT_LABEL]: { deploy: 'admin' } } };
