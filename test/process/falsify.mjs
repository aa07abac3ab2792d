/** Loaded before a built node, with `--import`. That node then stores another value than the others in place of `planted:true`. */
import { pathToFileURL } from 'node:url';

const { Store } = await import(new URL('../lsm/store.js', pathToFileURL(process.argv[1])).href);
const { put } = Store.prototype;
const [TRUE, LIE] = [Buffer.from('planted:true'), Buffer.from('planted:lie!')];

Store.prototype.put = function (key, value) {
  const isPlanted = ArrayBuffer.isView(value) && TRUE.equals(value.subarray(-TRUE.length));
  put.call(this, key, isPlanted ? Uint8Array.from([...value.subarray(0, -TRUE.length), ...LIE]) : value);
};
