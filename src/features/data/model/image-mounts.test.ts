import { describe, expect, it } from 'vitest';

import { create, Mount_Type, ServiceSpecSchema, type ServiceSpec } from '../../../api/index.js';
import { CRON_LABEL, DATA_KEEP_LABEL } from '../../../specs/labels.js';
import { droppedMounts, withEarlierImage, withoutEarlierImage } from './image-mounts.js';
import { IMAGE_VOLUME_LABEL } from './labels.js';

describe.each([
  ['named', 'shop_db-data', IMAGE_VOLUME_LABEL],
  ['kept', 'a'.repeat(64), DATA_KEEP_LABEL],
])('a %s volume of an image', (kind, source, label) => {
  function specOf(image: string, labels = {}): ServiceSpec {
    const mounts = [
      { type: Mount_Type.VOLUME, source, target: '/data', volumeOptions: { labels: { [label]: 'true' } } },
      { type: Mount_Type.VOLUME, source: 'shop_own', target: '/own' },
    ];
    return create(ServiceSpecSchema, {
      annotations: { labels },
      task: { runtime: { case: 'container', value: { image, mounts } } },
      mode: { case: 'replicated', value: {} },
    });
  }

  /** The stored spec after updates from the image `one` to each of these. */
  const after = (...images: string[]) =>
    images.reduce((current, image) => withEarlierImage(specOf(image), current), specOf('one'));
  const dropped = ({ task }: ServiceSpec, declared: string[] = []) =>
    droppedMounts(task, declared).map((mount) => mount.source);

  it('stays with the image that has it now, whatever that declares', () => {
    expect([dropped(after('one')), dropped(after('two', 'three', 'one'))]).toEqual([[], []]);
  });

  it('goes to another image only if that declares its path', () => {
    expect([dropped(after('two', 'two')), dropped(after('two'), ['/data/'])]).toEqual([[source], []]);
  });

  it('makes no change of an unchanged spec, and is no part of what the user has declared', () => {
    expect(after('two', 'two')).toEqual(after('two'));
    expect(withoutEarlierImage(after('two'))).toEqual(specOf('two'));
  });

  it('is given to a service that is created again only if its image is known to declare the path', () => {
    expect(dropped(withEarlierImage(specOf('one'), undefined))).toEqual(kind === 'kept' ? [source] : []);
  });

  it('stays with a cron job that gets another image', () => {
    const labels = { [CRON_LABEL]: '@daily' };
    expect(dropped(withEarlierImage(specOf('two', labels), specOf('one', labels)))).toEqual([]);
  });
});
