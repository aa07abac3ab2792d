/**
 * Keeps V8 from turning the objects of a class with many fields into dictionaries.
 *
 * V8 decides how many fields a class holds inline when its seventh object is made, and looks only at the shapes that are
 * alive then. If a full collection has just freed the first six, it decides on none. With more than 15 fields, some of them
 * private, every later object is then a dictionary, until the process ends. That makes a scan take twice as long.
 *
 * A class needs this if it is hot, has that many fields, and all its objects can be dead at once.
 */

const DECIDING_OBJECTS = 7;

/** Has V8 decide now. Call it once, right after the class is declared. @param make Returns a new object, which is dropped. */
export function settleLayout(make: () => object): void {
  Array.from({ length: DECIDING_OBJECTS }, make);
}
