"""Names that have moved."""

from ...secret_filter import format_default
from ...simulation.declaring.large_defaults import describe_large
from .secret_digests import mark_secrets as hide_secrets

__all__ = ["SECRET", "describe_large", "format_default", "hide_secrets"]

SECRET = "<secret default>"
