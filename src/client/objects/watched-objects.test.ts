import { expect, it } from 'vitest';

import { WatchedObjects, type Versioned } from './watched-objects.js';

function listed(...objects: Versioned[]): WatchedObjects<Versioned> {
  const watched = new WatchedObjects<Versioned>();
  watched.replace(objects);
  watched.take();
  return watched;
}

it('ignores the changes that the list already has', () => {
  const watched = listed({ id: 'a', version: 5 });
  watched.put({ id: 'gone', version: 2 }, true);
  watched.put({ id: 'a', version: 3 }, false);
  watched.put({ id: 'a', version: 4 }, true);
  watched.remove({ id: 'gone', version: 2 });
  watched.put({ id: 'a', version: 5 }, true);
  expect(watched.hasNews).toBe(false);
});

it('takes lower versions from a new list, as after a restore', () => {
  const watched = listed({ id: 'a', version: 50 });
  watched.replace([{ id: 'a', version: 5 }]);
  watched.put({ id: 'b', version: 6 }, true);
  expect(watched.take()).toMatchObject({ objects: [{ version: 5 }, { version: 6 }], hasGap: true });
});
