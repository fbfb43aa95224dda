"""The filter of secrets, which stands before every text that is stored or shown.

The filter finds four kinds of secrets: the values of secret environment variables, texts under the name of a
credential, passwords in URLs, and long random tokens. A secret that `note_secrets` has found once is also found under
any other name. In parameters and results, a random token needs a name that suggests a secret: it may be an arm's id.
"""

import json
import os
import re
from collections.abc import Callable, Collection, Iterable, Iterator
from contextlib import suppress
from functools import lru_cache
from itertools import chain
from typing import Any
from urllib.parse import quote

from .random_tokens import find_random_tokens, looks_random

MARK = re.compile(r"<secret(?: \w+)?>")  # in place of a secret, with a digest where the value must be found again

_SECRET_NAME = re.compile(
    r"PASS|SECRET|TOKEN(?!S|IZ)|KEY|CRED|AUTH|PRIVATE|COOKIE|SALT|DSN|WEBHOOK|CONN.*STR"
    r"|(?<!^)(?<!^OLD)PWD|(?<![A-Z])(PIN|PW|PAT|OTP)(?![A-Z])",  # PWD and OLDPWD are folders
    re.IGNORECASE,
)
_QUANTITY_NAME = re.compile(  # as NUM_PASSES, KEY_DIM and TOKEN_BUDGET
    r"PASSES|PASSAGE|^(N|NUM|MAX|MIN)_.*(KEYS|CREDITS|AUTHORS)$"
    r"|_(BUDGET|COST|COUNT|DIM|DROPOUT|EPS|EPSILON|FRACTION|LEN|LENGTH|LEVEL|LIMIT|PROB|RATE|RATIO|SIZE|THRESHOLD|K)$",
    re.IGNORECASE,
)
_SETTING_NAME = re.compile(  # the stored form of a dict has its "keys"
    r"_(FILE|PATH|DIR|NAME|MODEL|COLUMN|SOCK)$|KEYWORD|PASSAGE|AUTHOR(?!IZ)|^KEYS$", re.IGNORECASE
)
_ORDINARY_WORD = re.compile(  # such a part of a name only looks like that of a secret
    r"BYPASS|COMPASS|PASSES|MONKEY|KEYBOARD|CREDIT"
    r"|(?<![A-Z])(ARM|BEST|CACHE|CONTEXT|DATA|DATASET|FEATURE|GROUP|IMAGE|INPUT|ITEM|LABEL|LAST|METRIC|MODEL|OUTPUT"
    r"|REWARD|SORT|SPLIT|STATE|TARGET|TASK|TEXT|TIE)_?KEY"
    r"|(?<![A-Z])(BOS|CLS|END|EOS|MASK|MAX|PAD|PLACEHOLDER|SEP|SPECIAL|START|STOP|UNK)_?TOKEN",
    re.IGNORECASE,
)
_FILE_NAME = re.compile(r"[\w./~-]+\.(csv|tsv|txt|jsonl?|parquet|np[yz]|pt|pem|toml|ya?ml)")
_CREDENTIAL_NAME = re.compile(
    r"(PASSWORD|PASSWD|PASSPHRASE|_PWD|SECRET|AUTHORIZATION|(API|ACCESS|SECRET|PRIVATE|ACCOUNT)[_-]?KEYS?"
    r"|(API|ACCESS|AUTH|BEARER|REFRESH|HF|HUB)[_-]?TOKEN|(DB|USER)_PASS)$",
    re.IGNORECASE,
)
_CREDENTIAL_VARIABLE = re.compile(r"((?<![A-Z])(PASS|PIN|PW|PAT|OTP)|TOKEN)$", re.IGNORECASE)
_PROVIDER_PREFIXES = ("sk-", "hf_", "gsk_", "xai-", "ghp_", "github_pat_", "glpat-", "xoxb-", "AIza")

MIN_LENGTH = 4  # a shorter value, such as that of KEYTIMEOUT=1, occurs in any text by chance
_PLACEHOLDERS = frozenset({"none", "null", "empty", "dummy", "test", "unused", "true", "false", "[mask]"})
_NUMBER = re.compile(r"-?[\d.]{1,12}(e[-+]?\d+)?", re.IGNORECASE)
_TOKEN = re.compile(r"[\w./+-]{20,}=*")
_RANDOM_PART = re.compile(r"(?=[^\W_]{10})[^\W_]{0,30}?\d[^\W\d_]{1,30}\d|(?<![/\d])\d{10}")  # unlike clicks_2026_may

# Each pattern finds a value with the name that the value stands under. Lookaheads let the matches overlap.
_HINTS = "pass|pwd|secret|token|key|auth|cred|cookie|private|salt|dsn|webhook"
_NAME = rf"(?<![\w-])(?=[\w-]{{0,80}}?(?i:{_HINTS}))(?=(?P<name>[\w-]{{1,100}}+)"
_QUOTED = r"""[bru]?(?P<quote>"{3}|'{3}|["'])(?![\s,)])(?P<value>(?:\\.|(?!(?P=quote))[^\\\n]){1,4000}+)(?P=quote)"""
_BARE = r"""(?P<value>\w[^\s"'`&,;()<>\[\]{}\\]{0,4000}+)"""
_ASSIGNED_TEXT = re.compile(rf"""{_NAME}["']?\]?(?:: [\w.|\[\] ]{{1,40}}?)?\s*[=:]\s*(?:\(\s*)?{_QUOTED})""")
_DEFAULT_TEXT = re.compile(rf"""(?:getenv\(|get\(|setdefault\(|(?=["']--))["']{_NAME}["'],\s*{_QUOTED})""")
_OPTION = re.compile(rf"(?:(?<=[?&;])|(?=--)){_NAME}(?:=|(?<=\w) (?=\S{{0,100}}\d)){_BARE})")
_ASSIGNED_WORD = re.compile(rf"{_NAME}(?:=|: ){_BARE})")
_BEARER = re.compile(r"\bBearer (?P<value>[\w.~+/-]{8,}=*)")
_URL_PASSWORD = re.compile(r"://[^/\s:]*+:(?![{$<]|%[s(])(?P<value>[^/\s]{1,4000})@")
_SCHEME = re.compile(r"(Bearer|Basic|Token) ")
_MAY_NAME_SECRET = re.compile(f"{_HINTS}|bearer|://", re.IGNORECASE)
_PROSE = re.compile(r"(?<=[a-z] )secret:", re.IGNORECASE)  # as in the title "Top secret: 'sale'"
_NAMED_DIGEST = re.compile(  # as in revision="607a...", --commit 607a... and SHA256: str = "9f86..."
    r"(?i:revision|commit|checksum|digest|sha(?![a-z])|md5)[\w-]{0,40}+"
    r"""["']?\]?(?:: [\w |]{1,20}(?==))?[\s=:,(]{1,40}+(?:default=)?["']?(?P<value>[\da-f]{20,})(?![\w+-])"""
)
_STRING_OR_COMMENT = re.compile(r"""#.*|("{3}|'{3})(?s:\\.|.)*?\1|(["'])(?:\\(?s:.)|.)*?\2""")

_noted: frozenset[str] = frozenset()
_names: dict[str, str] = {}  # of the texts that `note_secrets` has seen under a name that suggests a secret


def hide_secrets[T](data: T) -> T:
    """Return a text, or a copy of plain data, with ``<secret>`` in place of each secret."""
    hidden: T = _Filter(lambda secret: "<secret>", finds_words=True, finds_tokens=True).apply("", data)
    return hidden


def hide_known_secrets(text: str) -> str:
    """Hide the secrets in a text that is shown or exported. A random token stays: it may be an arm's id or a hash."""
    return str(_Filter(lambda secret: "<secret>", finds_words=True).apply("", text))


def hide_secrets_in_source(source: str) -> str:
    """Return source code without its secrets.

    A name in the code stays, also if a password is the same word. So does a revision or a checksum under such a name.
    """
    without_named = _Filter(lambda secret: "<secret>", finds_words=False).apply("", source)
    digests = set(_NAMED_DIGEST.findall(without_named))
    text_filter = _Filter(lambda secret: "<secret>", finds_words=True, finds_tokens=True, digests=digests)
    return _STRING_OR_COMMENT.sub(lambda match: str(text_filter.apply("", match[0])), without_named)


def format_default(name: str, value: object) -> str:
    """Return the beginning of the repr of a parameter's default, without secrets."""
    text = f"{name}={value!r}"
    return (text if isinstance(value, int | float) else hide_secrets(text)).partition("=")[2][:40]


def replace_secrets[T](data: T, make_mark: Callable[[str], str]) -> T:
    """Return parameters with a mark in place of each secret.

    A short password is not looked for inside other texts, as it is in a message: that would change the keys of cells.
    """
    replaced: T = _Filter(make_mark, finds_words=False).apply("", data)
    return replaced


def has_mark(data: object) -> bool:
    """Return whether plain data has a mark in place of a secret."""
    if isinstance(data, dict):
        return any(map(has_mark, data.items()))
    if isinstance(data, list | tuple):
        return not _holds_only_numbers(data) and any(map(has_mark, data))
    return isinstance(data, str) and bool(MARK.search(data))


def note_secrets(data: object) -> None:
    """Remember the secrets in source code or in plain data, so that a message which quotes one is filtered, too."""
    with suppress(RecursionError):  # such a value is refused where it is used
        replace_secrets(data, note_secret)

    for name, text in data.items() if isinstance(data, dict) else [("", data)]:
        if isinstance(text, str):
            named = [(str(name), text), *((match["name"], match["value"]) for match in _find_named_texts(text))]
            _names.update({_remove_scheme(value): name for name, value in named if _SECRET_NAME.search(name)})


def note_command(command: str) -> None:
    """Remember the secrets in a command, including all random tokens, so that they get marks where it is stored."""
    note_secrets(command)
    for start, end in find_random_tokens(command):
        note_secret(command[start:end])


def note_secret(secret: str) -> str:
    """Remember a secret, and return it."""
    global _noted
    _noted |= {secret}
    return secret


def get_noted_secrets() -> frozenset[str]:
    """Return the secrets that this process has found in code and parameters."""
    return _noted


def list_secrets() -> frozenset[str]:
    """Return the noted secrets, and the secrets among the environment variables."""
    return _noted | _read_secret_variables()


def list_named_texts() -> dict[str, str]:
    """Return the name of each text or environment variable whose name suggests a secret, by its value."""
    variables = (map(os.fsdecode, variable) for variable in _list_raw_variables())
    return {value.strip(): name for name, value in variables if _SECRET_NAME.search(name)} | _names


def list_access_keys() -> set[str]:
    """Return the known secrets for which `is_access_key` holds."""
    return {value for value, name in list_named_texts().items() if is_access_key(name, value)}


def is_access_key(name: str, value: str) -> bool:
    """Return whether a text only grants access, so that a new one changes no result, unlike a salt or an id."""
    if is_credential_name(name) and is_random_token(value):
        return True
    is_marked = is_credential_name(name) or value.startswith(_PROVIDER_PREFIXES)
    return is_marked and bool(_TOKEN.fullmatch(value)) and looks_random(value)


def is_secret_variable(name: str, value: str) -> bool:
    """Return whether the name of an environment variable suggests a secret, or its value is a URL with a password."""
    if name.upper().endswith("_MODE") or (_QUANTITY_NAME.search(name) and _NUMBER.fullmatch(value)):
        return False
    return bool(_SECRET_NAME.search(name) or _URL_PASSWORD.search(value))


def is_credential_name(name: str) -> bool:
    """Return whether every text under this name is a secret, as under ``password`` or ``api_key``."""
    return bool(_CREDENTIAL_NAME.search(name))


def is_random_token(value: str) -> bool:
    """Return whether a text is long and looks random, so that a reader cannot guess the text."""
    return bool(_TOKEN.fullmatch(value) and _RANDOM_PART.search(value))


def _is_credential(name: str, value: str) -> bool:
    """Return whether a text under a name is a password or a key, unlike the value of ``sort_key`` or ``mask_token``."""
    if len(value) < MIN_LENGTH or value.lower() in _PLACEHOLDERS or MARK.search(value):
        return False
    if is_credential_name(name):
        return True
    if not _SECRET_NAME.search(name) or _is_setting(name, value):
        return False
    if name.lower().endswith("token") and _TOKEN.fullmatch(value):
        return True
    return " " not in value and bool(_RANDOM_PART.search(value))


def _is_setting(name: str, value: str) -> bool:
    """Return whether a text is ordinary although its name suggests a secret, as in ``SORT_KEY=mean_reward``."""
    if is_credential_name(name):
        return False
    if _SETTING_NAME.search(name) or _FILE_NAME.fullmatch(value):
        return True
    return not _SECRET_NAME.search(_ORDINARY_WORD.sub("_", name)) and not is_random_token(value)


def _is_distinctive(secret: str) -> bool:
    """Return whether a secret is unlike a word or a number, and so occurs in no other text by chance."""
    return len(secret) >= 16 or (len(secret) >= 8 and not secret.isalpha() and not _NUMBER.fullmatch(secret))


def _read_secret_variables() -> frozenset[str]:
    return _select_secret_values(_list_raw_variables())


def _list_raw_variables() -> tuple[tuple[str | bytes, str | bytes], ...]:
    """Return the raw table, which is quick to compare. The recorder of inputs does not take its use for a read."""
    return tuple(getattr(os.environ, "_data", os.environ).items())


@lru_cache(maxsize=1)
def _select_secret_values(variables: Iterable[tuple[str | bytes, str | bytes]]) -> frozenset[str]:
    secrets = set()
    for name, value in (map(os.fsdecode, variable) for variable in variables):
        is_evident = _is_credential(name, value) or _CREDENTIAL_VARIABLE.search(name) or _is_distinctive(value)
        if passwords := _URL_PASSWORD.findall(value):
            secrets.update(passwords)
        elif is_evident and is_secret_variable(name, value) and not _is_setting(name, value):
            secrets.add(value.strip())
    return frozenset(secrets)


@lru_cache(maxsize=4)
def _compile_search(secrets: frozenset[str], finds_words: bool) -> re.Pattern[str]:
    """Return the pattern of known secrets, also as Python, JSON and URLs escape them."""
    patterns = []
    for secret in sorted(secrets, key=len, reverse=True):
        if len(secret) < MIN_LENGTH or secret.lower() in _PLACEHOLDERS:
            continue
        forms = {secret, repr(secret)[1:-1], json.dumps(secret)[1:-1], quote(os.fsencode(secret), safe="")}
        pattern = "|".join(map(re.escape, sorted(forms, key=len, reverse=True)))
        if _is_distinctive(secret):
            patterns.append(pattern)
        elif finds_words:
            patterns.append(rf"(?<![\w.<])(?:{pattern})(?!\w|\.\d)")
    return re.compile("|".join(patterns) or r"\A(?!)")


def _find_named_secrets(text: str) -> Iterator[tuple[int, int]]:
    """Yield the spans of the secrets that a text marks as such, as in ``api_key = "..."`` or in a URL."""
    if not _MAY_NAME_SECRET.search(text):
        return

    for match in _find_named_texts(text):
        value = _remove_scheme(match["value"])
        may_be_code = match.re is _ASSIGNED_WORD and re.fullmatch(r"[\w.]+", value)  # as in password=args.password
        is_doubtful = may_be_code or _PROSE.match(text, match.start("name"))
        if _is_credential(match["name"], value) and (not is_doubtful or _RANDOM_PART.search(value)):
            yield match.end("value") - len(value), match.end("value")
    yield from (match.span("value") for match in _BEARER.finditer(text) if _is_distinctive(match["value"]))
    yield from (match.span("value") for match in _URL_PASSWORD.finditer(text))


def _find_named_texts(text: str) -> Iterator[re.Match[str]]:
    """Yield the values in a text that stand under a name which suggests a secret."""
    if _MAY_NAME_SECRET.search(text):
        for pattern in (_ASSIGNED_TEXT, _DEFAULT_TEXT, _OPTION, _ASSIGNED_WORD):
            yield from pattern.finditer(text)


def _remove_scheme(header: str) -> str:
    """Return the value of an HTTP header without a word such as "Bearer"."""
    scheme = _SCHEME.match(header)
    return header[scheme.end() :] if scheme else header


class _Filter:
    """Replaces each secret by the result of ``make_mark``.

    With ``finds_words``, it also finds short passwords inside other texts, and with ``finds_tokens`` all random tokens
    except the ``digests``.
    """

    def __init__(
        self,
        make_mark: Callable[[str], str],
        *,
        finds_words: bool,
        finds_tokens: bool = False,
        digests: Collection[str] = (),
    ) -> None:
        self._digests = digests
        self._make_mark = make_mark
        self._finds_tokens = finds_tokens
        self._variables = _read_secret_variables()
        self._known = _compile_search(_noted | self._variables, finds_words)

    def apply(self, name: str, data: Any) -> Any:
        """Filter the texts in plain data that stand under a name."""
        if isinstance(data, str):
            return self._filter_text(name, data)
        if isinstance(data, dict):
            return {self.apply("", key): self.apply(str(key), value) for key, value in data.items()}
        if type(data) not in (list, tuple):
            return data
        if _holds_only_numbers(data):
            return self._filter_bytes(data)

        options = [item if isinstance(item, str) and item.startswith("--") else name for item in data]
        return type(data)(map(self.apply, [name, *options], data))  # a command has the name before the value

    def _filter_text(self, name: str, text: str) -> str:
        spans = [match.span() for match in self._known.finditer(text)]
        spans += _find_named_secrets(text)
        if self._finds_tokens:
            spans += [(start, end) for start, end in find_random_tokens(text) if text[start:end] not in self._digests]
        value = _remove_scheme(text)
        if _is_credential(name, value) or (value in self._variables and _is_credential("password", value)):
            spans.append((len(text) - len(value), len(text)))

        pieces = []
        position = 0
        for start, end in sorted(spans, key=lambda span: (span[0], -span[1])):
            if end > position:
                pieces += [text[position:start], self._make_mark(text[max(start, position) : end])]
                position = end
        return "".join([*pieces, text[position:]]) if pieces else text

    def _filter_bytes(self, numbers: Any) -> Any:
        """Filter bytes, which parameters store as a list of numbers."""
        with suppress(TypeError, ValueError):
            if self._known.search(text := bytes(numbers).decode()):
                return self._filter_text("", text)
        return numbers


def _holds_only_numbers(items: Iterable[Any]) -> bool:
    """Return whether nested lists hold no text. This is much quicker than a walk through a large matrix."""
    for _ in range(3):  # a list may contain itself
        if set(map(type, items)) == {list}:
            items = list(chain.from_iterable(items))
    return set(map(type, items)) <= {int, float, bool}
