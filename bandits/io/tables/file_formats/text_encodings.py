"""Detection of a text file's encoding, from all of its lines."""

from __future__ import annotations

import codecs
import re

BYTE_ORDER_MARKS = {
    "utf-32": (codecs.BOM_UTF32_LE, codecs.BOM_UTF32_BE),  # first, as UTF-32's mark begins like UTF-16's
    "utf-16": (codecs.BOM_UTF16_LE, codecs.BOM_UTF16_BE),
}
SAMPLE_BYTES = 200_000  # bytes that chardet looks at
CHUNK_BYTES = 1 << 20
NON_ASCII_LINE = re.compile(rb"(?<![^\r\n])[^\r\n\x80-\xff]*+[\x80-\xff][^\r\n]*")  # a line that is not ASCII
WORD = re.compile(r"\w*[^\x00-\x7f]\w*")


def recode_to_utf8(content: bytes) -> tuple[bytes, str | None]:
    """Recode a text to UTF-8 without a byte order mark; also return the original encoding, if that was a guess.

    Raises:
        ValueError: The file, or a part of the file, is not text.
    """
    text, guess = _recode(content)
    text = text.rstrip(b"\0\x1a")  # padding, and the end of a file in DOS
    zero = text.find(b"\0")
    if zero >= 0:  # pandas would silently end the cell there
        raise ValueError(
            f"line {_find_line_number(text, zero)} has a zero byte, so the file is damaged: export it again"
        )
    return text, guess


def _recode(content: bytes) -> tuple[bytes, str | None]:
    for encoding, marks in BYTE_ORDER_MARKS.items():
        if content.startswith(marks):
            return content.decode(encoding).encode(), None
    content = content.removeprefix(codecs.BOM_UTF8)
    if b"\0" in content[:1000].rstrip(b"\0"):  # UTF-16 without a mark, or no text
        return _recode_from(content, _guess_encoding(content))
    if content.isascii() or _is_utf8(content):
        return content, None

    lines = dict.fromkeys(match[0] for match in NON_ASCII_LINE.finditer(content))
    utf8_lines = [line for line in lines if _is_utf8(line)]
    legacy_lines = [line for line in lines if not _is_utf8(line)]
    if len(utf8_lines) < len(legacy_lines):
        sample = content if len(content) <= SAMPLE_BYTES and not utf8_lines else _sample_lines(legacy_lines)
        encoding = _guess_encoding(sample)
        words = set(WORD.findall(_sample_lines(legacy_lines).decode(encoding, errors="replace")))
        # A word that occurs in both encodings shows that the file is really mixed.
        if words.isdisjoint(WORD.findall(_sample_lines(utf8_lines).decode())):
            return _recode_from(content, encoding)
    else:
        encoding = _guess_encoding(_sample_lines(legacy_lines))

    # The file mixes encodings, so recode it line by line.
    if codecs.lookup(encoding).name == "utf-8":
        encoding = "Windows-1252"
    recoded = []
    for line in content.splitlines(keepends=True):
        if not _is_utf8(line):
            line = line.decode(encoding, "replace").encode()
        recoded.append(line)
    first_legacy = _find_line_number(content, content.find(legacy_lines[0]))
    return b"".join(recoded), f"UTF-8, and as {encoding} in line {first_legacy} and others like it"


def _is_utf8(content: bytes) -> bool:
    decoder = codecs.getincrementaldecoder("utf-8")()
    try:
        for begin in range(0, len(content), CHUNK_BYTES):
            decoder.decode(content[begin : begin + CHUNK_BYTES], final=begin + CHUNK_BYTES >= len(content))
    except UnicodeDecodeError:
        return False
    return True


def _sample_lines(lines: list[bytes]) -> bytes:
    """Return an evenly spaced sample of the lines."""
    return b"\n".join(lines[:: sum(map(len, lines)) // SAMPLE_BYTES + 1]) + b"\n"


def _guess_encoding(sample: bytes) -> str:
    import chardet

    common_encodings = chardet.EncodingEra.MODERN_WEB | chardet.EncodingEra.LEGACY_ISO | chardet.EncodingEra.LEGACY_MAC
    guess = chardet.detect(sample, encoding_era=common_encodings)
    if (encoding := guess["encoding"]) is None:
        raise ValueError(
            f"its format ({guess['mime_type']}) is not supported: give text, a spreadsheet, JSON, Parquet or Feather"
        )
    return encoding


def _recode_from(content: bytes, encoding: str) -> tuple[bytes, str]:
    try:
        return content.decode(encoding).encode(), encoding
    except UnicodeDecodeError as error:
        raise ValueError(
            f"line {_find_line_number(content, error.start)} is not in {encoding}, as the others seem to be: "
            "save the file as UTF-8"
        ) from error


def _find_line_number(content: bytes, position: int) -> int:
    return content.count(b"\n", 0, position) + 1
