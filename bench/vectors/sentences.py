"""Prints English sentences, one a line: sentences.py WORDNET_TARBALL COUNT.

They are distinct definitions and examples of five words or more from WordNet 3.1 (Copyright 2011 Princeton University,
WordNet licence), in a seeded random order.
"""

import random
import sys
import tarfile


def read_sentences(tarball):
    found = set()
    with tarfile.open(tarball) as archive:
        for kind in ("adj", "adv", "noun", "verb"):
            for line in archive.extractfile(f"package/dict/data.{kind}"):
                gloss = line.decode().partition(" | ")[2]
                found.update(part.strip(' "\r\n').lower() for part in gloss.split(";"))
    sentences = sorted(text for text in found if len(text.split()) >= 5)
    random.Random(1).shuffle(sentences)
    return sentences


if __name__ == "__main__":
    print("\n".join(read_sentences(sys.argv[1])[: int(sys.argv[2])]))
