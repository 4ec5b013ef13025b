import type { Feature } from '../feature.js';
import { SSH_LABEL } from './model/labels.js';

export const machines: Feature = { labels: { [SSH_LABEL]: { deploy: 'admin' } } };
