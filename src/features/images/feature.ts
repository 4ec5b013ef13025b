import { Images } from '../../api/index.js';
import type { Feature } from '../feature.js';

export const images: Feature = {
  services() {
    const { offerImage, fetchImage, reportImage } = Images.method;
    return [{ service: Images, repeatable: [offerImage, fetchImage, reportImage] }];
  },
};
