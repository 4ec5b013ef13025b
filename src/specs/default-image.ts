/** An image in stored settings. A default is written out too. */
export interface ImageSetting {
  readonly image: string;
  /** The default when it was stored, or empty if the user has chosen the image. */
  readonly defaultImage?: string | undefined;
}

/**
 * The image that the user has chosen, or else the `current` default.
 * @param given a new choice. Empty returns to the default.
 */
export function imageSetting(
  stored: ImageSetting | undefined,
  current: string,
  given?: string,
): { readonly image: string; readonly defaultImage: string } {
  const chosen = given ?? (stored?.image === stored?.defaultImage ? '' : stored?.image);
  return chosen ? { image: chosen, defaultImage: '' } : { image: current, defaultImage: current };
}
