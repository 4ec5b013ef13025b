import { PRIVATE_FILES_LABEL } from '../../specs/labels.js';
import { labelChecks, type Feature } from '../feature.js';
import * as labels from './model/labels.js';

export const secretVersions: Feature = {
  labels: {
    [labels.VERSIONS_LABEL]: { deploy: 'checked', example: '3' },
    [PRIVATE_FILES_LABEL]: { deploy: 'free', place: 'container' },
    // Managers write the rest.
    [labels.FALLBACK_LABEL]: { deploy: 'free', place: 'service' },
    [labels.IGNORED_LABEL]: { deploy: 'free' },
    [labels.VERSION_LABEL]: { deploy: 'unchanged' },
    [labels.VERSION_OF_LABEL]: { deploy: 'unchanged' },
  },
};

export const { wrongLabel, countOf } = labelChecks(secretVersions);
