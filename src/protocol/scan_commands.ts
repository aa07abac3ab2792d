export {
  formatCursor,
  REMEMBERED_CURSORS,
  RESP_KEY_BYTES,
  SCRIPT_CURSORS,
  SCRIPT_KEY_BYTES,
  unknownCursor,
} from './scan_cursor.ts'; // FORWARD
