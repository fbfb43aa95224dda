"""Former versions of the language trials, for stored runs."""

from __future__ import annotations

from typing import ClassVar

from bandits import former_version

from .adlm_trials import LanguageModel
from .pretrained_language import PretrainedLanguage


@former_version(1, last_release="0.8.0")
class PretrainedLanguageV1(PretrainedLanguage):
    """Tables show the mean of the replications' perplexities, which is larger than the pooled perplexity."""

    _logs_tokens: ClassVar = False


@former_version(1, last_release="0.8.0")
class LanguageModelV1(LanguageModel):
    """Tables show the mean of the replications' perplexities, which is larger than the pooled perplexity."""

    _logs_tokens: ClassVar = False
