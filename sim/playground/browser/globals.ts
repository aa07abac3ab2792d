/** Node's globals, for the page. No memory is shared with a thread here, and a plain web server would not allow it. */
export { Buffer } from 'buffer';

const Unshared = ArrayBuffer;

export { Unshared as SharedArrayBuffer };
