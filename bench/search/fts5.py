"""SQLite's FTS5 on disk, with stems. It reads lines of JSON, each a verb and a list, and prints the microseconds of processor time
that one item of the list took.
"""

import json
import sqlite3
import sys
import time

COMMITTED_AT_ONCE = 100
WRITES = {
    "add": "INSERT INTO texts (text, rowid) VALUES (?, ?)",
    "replace": "UPDATE texts SET text = ? WHERE rowid = ?",
    "delete": "DELETE FROM texts WHERE rowid = ?",
}

database = sqlite3.connect(sys.argv[1])
database.execute("CREATE VIRTUAL TABLE texts USING fts5(text, tokenize = 'porter unicode61')")
for line in sys.stdin:
    verb, items = json.loads(line)
    start = time.process_time()
    if verb == "search":
        for query in items:
            database.execute(
                "SELECT rowid, text FROM texts WHERE texts MATCH ? ORDER BY rank LIMIT 10", (query,)
            ).fetchall()
    else:
        for first in range(0, len(items), COMMITTED_AT_ONCE):
            database.executemany(WRITES[verb], items[first : first + COMMITTED_AT_ONCE])
            database.commit()
    print(1e6 * (time.process_time() - start) / len(items), flush=True)
