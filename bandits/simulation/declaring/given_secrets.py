"""A name that has gone."""


def warn_of_given_secrets(specs: object) -> None:
    """Do nothing: given secrets are filtered."""
