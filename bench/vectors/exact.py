"""Exact search with NumPy, in double precision: exact.py DIRECTORY DIMENSIONS METRIC COUNT.

Reads the data set's base.f32 and queries.f32. Prints JSON: for each query the nearest row numbers, nearest first.
"""

import json
import sys

import numpy as np

BATCH = 100


def nearest(base, queries, metric, count):
    squares = np.einsum("ij,ij->i", base, base)
    for start in range(0, len(queries), BATCH):
        products = queries[start : start + BATCH] @ base.T
        # The length of a query does not change its order of the rows.
        if metric == "cosine":
            distances = -products / np.sqrt(squares)
        elif metric == "l2":
            distances = squares - 2 * products
        elif metric == "ip":
            distances = -products
        else:
            sys.exit(f"the metric is cosine, l2 or ip; got '{metric}'")
        yield from np.argsort(distances, axis=1)[:, :count].tolist()


if __name__ == "__main__":
    directory, dimensions, metric, count = sys.argv[1:]
    base, queries = (
        np.fromfile(f"{directory}/{name}.f32", "<f4").reshape(-1, int(dimensions)).astype(np.float64)
        for name in ("base", "queries")
    )
    json.dump(list(nearest(base, queries, metric, int(count))), sys.stdout)
