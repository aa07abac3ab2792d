/** Node's globals, for the page. No memory is shared with a thread here, and a plain web server would not allow it. */
export { Buffer } from 'buffer';

const Unshared = ArrayBuffer;

export { Unshared as SharedArrayBuffer };

// A browser without `using` gets the bundler's form of it, which looks for this symbol.
(Symbol as { dispose?: symbol }).dispose ??= Symbol.for('Symbol.dispose');
