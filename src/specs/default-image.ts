/** An image in stored settings. A default is written out too, because older leaders read only `image`. */
interface ImageSetting {
  readonly image: string;
  /** The default when it was stored, or empty if the user has chosen the image. Releases up to 0.12.0 left it out. */
  readonly defaultImage?: string | undefined;
}

export interface ImageDefaults {
  readonly current: string;
  /** The default of releases up to 0.12.0. It never changes. */
  readonly unmarked: string;
}

/**
 * The image that the user has chosen, or else the default of this release.
 * @param given a new choice. Empty returns to the default.
 */
export function imageSetting(
  stored: ImageSetting | undefined,
  { current, unmarked }: ImageDefaults,
  given?: string,
): { readonly image: string; readonly defaultImage: string } {
  const chosen = given ?? (stored?.image === (stored?.defaultImage ?? unmarked) ? '' : stored?.image);
  return chosen ? { image: chosen, defaultImage: '' } : { image: current, defaultImage: current };
}
