"""Embeds the sentences of sentences.py: embed.py WORDNET_TARBALL COUNT OUTPUT.

The model is all-MiniLM-L6-v2 (sentence-transformers, Apache 2.0) in Xenova's ONNX export with 8-bit weights. The output
is rows of 384 little-endian floats: the mean of each sentence's token vectors, not normalised.
"""

import sys

import numpy as np
import onnxruntime
from huggingface_hub import hf_hub_download
from sentences import read_sentences
from tokenizers import Tokenizer

MODEL = "Xenova/all-MiniLM-L6-v2"
BATCH = 32


def embed(sentences):
    tokenizer = Tokenizer.from_file(hf_hub_download(MODEL, "tokenizer.json"))
    if hasattr(tokenizer, "compile"):  # Needed since tokenizers 1.0.
        tokenizer = tokenizer.compile()
    options = onnxruntime.SessionOptions()
    options.add_session_config_entry("session.intra_op.allow_spinning", "0")
    model = onnxruntime.InferenceSession(hf_hub_download(MODEL, "onnx/model_quantized.onnx"), options)
    tokens = [list(each.ids[: sum(each.attention_mask)]) for each in map(tokenizer.encode, sentences)]
    lengths = np.array([len(ids) for ids in tokens])
    vectors = np.empty((len(tokens), 384), "<f4")
    # Batches of equal length need no padding.
    for length in np.unique(lengths):
        rows = np.flatnonzero(lengths == length)
        for start in range(0, len(rows), BATCH):
            batch = rows[start : start + BATCH]
            ids = np.array([tokens[row] for row in batch], np.int64)
            inputs = {"input_ids": ids, "attention_mask": np.ones_like(ids), "token_type_ids": np.zeros_like(ids)}
            vectors[batch] = model.run(None, inputs)[0].mean(axis=1)
        if len(rows) > 2000:
            print(f"  embedded {np.sum(lengths <= length):,} of {len(tokens):,}", file=sys.stderr)
    return vectors


if __name__ == "__main__":
    tarball, count, output = sys.argv[1:]
    embed(read_sentences(tarball)[: int(count)]).tofile(output)
