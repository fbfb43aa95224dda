"""A move of a module changes no hash of a user's class, and so no key."""

from bandits import index_policy
from bandits.agents._index import IndexPolicy
from bandits.io.plugins.fingerprint import fingerprint


def test_bases_of_index_policies_have_the_hash_of_release_0_8_0():
    assert fingerprint((IndexPolicy, index_policy)).digest[:16] == "575c946cb087ba53"
