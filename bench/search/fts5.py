"""SQLite's FTS5 over the sentences. It reads lines of JSON: first the sentences, then lists of queries.

For each list it prints the microseconds of processor time that one query took.
"""

import json
import sqlite3
import sys
import time

database = sqlite3.connect(sys.argv[1])
database.execute("CREATE VIRTUAL TABLE sentences USING fts5(text, tokenize = 'porter unicode61')")
database.executemany("INSERT INTO sentences VALUES (?)", [(text,) for text in json.loads(input())])
database.commit()
for line in sys.stdin:
    queries = json.loads(line)
    start = time.process_time()
    for query in queries:
        database.execute(
            "SELECT rowid, text FROM sentences WHERE sentences MATCH ? ORDER BY rank LIMIT 10", (query,)
        ).fetchall()
    print(1e6 * (time.process_time() - start) / len(queries), flush=True)
