"""One native library on one thread: rival.py NAME DATA_DIRECTORY DIMENSIONS LINKS BUILD_EFFORT COUNT.

Builds an index of 32-bit floats and prints the time as a line of JSON. Then reads one effort (ef) a line, and
answers each with the results and the time of all queries. They go in one call, so Python's overhead does not count.
"""

import json
import os
import sys
import time

os.environ["OMP_NUM_THREADS"] = os.environ["OPENBLAS_NUM_THREADS"] = "1"

import numpy as np

name, directory = sys.argv[1:3]
dimensions, links, build_effort, count = map(int, sys.argv[3:])
base, queries = (np.fromfile(f"{directory}/{file}.f32", "<f4").reshape(-1, dimensions) for file in ("base", "queries"))


def open_hnswlib():
    import hnswlib

    index = hnswlib.Index("cosine", dimensions)
    index.init_index(len(base), M=links, ef_construction=build_effort)
    index.set_num_threads(1)

    def search(effort):
        index.set_ef(effort)
        return index.knn_query(queries, count)[0]

    return lambda: index.add_items(base), search


def open_faiss():
    import faiss

    # The vectors have length 1, so the inner product is the cosine.
    index = faiss.IndexHNSWFlat(dimensions, links, faiss.METRIC_INNER_PRODUCT)
    index.hnsw.efConstruction = build_effort

    def search(effort):
        index.hnsw.efSearch = effort
        return index.search(queries, count)[1]

    return lambda: index.add(base), search


def open_usearch():
    from usearch.index import Index

    index = Index(ndim=dimensions, metric="cos", dtype="f32", connectivity=links, expansion_add=build_effort)

    def search(effort):
        index.expansion_search = effort
        return index.search(queries, count, threads=1).keys

    return lambda: index.add(np.arange(len(base)), base, threads=1), search


def timed(work, *args):
    wall, processor = time.perf_counter(), time.process_time()
    result = work(*args)
    return result, {"seconds": time.perf_counter() - wall, "processorSeconds": time.process_time() - processor}


build, search = {"hnswlib": open_hnswlib, "faiss": open_faiss, "usearch": open_usearch}[name]()
print(json.dumps(timed(build)[1]), flush=True)
for line in sys.stdin:
    rows, timing = timed(search, int(line))
    print(json.dumps({"answers": rows.tolist(), **timing}), flush=True)
