"""Feature hashing of categories: a column with many values becomes a fixed number of indicators.

Saved policies and the keys of cells rely on this hash, so it must never change. Python's own differs between processes.

References:
    [1] Weinberger, Dasgupta, Langford, Smola and Attenberg, "Feature Hashing for Large Scale Multitask Learning",
        ICML 2009.
"""

from __future__ import annotations

from hashlib import blake2b

BUCKETS = 256  # of a column; linear agents take time that grows with the square


def bucket_of(word: str, n_buckets: int) -> int:
    """The bucket of a category, from 0 to ``n_buckets - 1``: the same on any machine."""
    digest = blake2b(word.encode(errors="surrogatepass"), digest_size=8).digest()
    return int.from_bytes(digest, "little") % n_buckets
