"""Three tasks for one loop: text classification, language modelling and image classification.

Rows are cut into 60 % for training, 20 % for validation and 20 % for the test. The parts are the same under every seed,
so no test row serves to choose a rate. Duplicates are removed as the model sees them: after tokenising or resizing.
"""

from __future__ import annotations

import hashlib
import random
import tempfile
from collections.abc import Iterable, Sequence
from dataclasses import dataclass, field
from functools import lru_cache
from pathlib import Path
from typing import Any

import numpy as np
import torch
from torch import Tensor

from bandits.errors import BadParameter
from bandits.io.tables.files import read_table
from bandits.neural.images import read_image
from bandits.neural.pipelines.encoder import INDEX
from bandits.neural.pipelines.folder import from_transformers, guard_loading, locate, read_settings

from ...language.encoders import PADDING, small_transformer, word_tokenizer
from ...language.labelled_texts import padded_tokens, texts_by_label
from ...language.predictors import load_tokenizer
from ...language.subjects import whole_text
from .source import Source, hash_files, list_files

IGNORED = -100  # a target that does not count
PARTS = ("train", "validation", "test")
_TABLE_ENDINGS = {".csv", ".tsv", ".json", ".jsonl", ".parquet", ".feather", ".xlsx", ".ods", ".arff"}
_TOKENIZER_FILES = ("tokenizer.json", "vocab*", "*.model")  # without any, transformers makes an empty tokenizer
_MIN_ROWS = 3  # of a class: one for each part


@dataclass(frozen=True)
class Task:
    """The rows of a task, on the CPU.

    Attributes:
        source: The model and the data.
        x: Tokens (N, length) with `PADDING`, or images (N, 3, size, size) as bytes.
        y: Labels (N,), or next tokens (N, length) with `IGNORED`.
        parts: The rows of each of `PARTS`.
        classes: Names of the classes; empty for language modelling, which needs no head.
        tokenizer: None for images.
        processor: For images, the settings of the model's image processor.
    """

    source: Source
    x: Tensor
    y: Tensor
    parts: dict[str, Tensor]
    classes: Sequence[str] = ()
    tokenizer: Any = None
    processor: dict[str, Any] = field(default_factory=dict)

    def load_model(self, folder: str | Path = "", layers: int = 0) -> Any:
        """Load the frozen base, or the model in a folder. Every training has its own: PiSSA writes into the base."""
        if not (folder or self.source.model):
            with torch.random.fork_rng([]):
                torch.default_generator.manual_seed(0)
                return small_transformer(len(self.tokenizer), self.source.length).requires_grad_(False)

        layers = layers or (0 if folder else self.source.layers)
        options: dict[str, Any] = {"dtype": torch.float32}  # small steps are lost in the rounding of bfloat16
        if layers:
            options["num_hidden_layers"] = layers
        with guard_loading(f"the model at '{folder or self.source.model}'"):
            kind = "AutoModel" if self.classes else "AutoModelForCausalLM"
            model = from_transformers(kind, folder or locate(self.source.model, INDEX), **options)
        return model.eval().requires_grad_(False)

    def make_inputs(self, rows: Tensor, device: torch.device) -> dict[str, Tensor]:
        """Return the arguments of the model for some rows, and their ``targets``."""
        x, y = self.x[rows], self.y[rows]
        if self.tokenizer is None:
            mean, sd = (torch.tensor(self.processor[name]).reshape(-1, 1, 1) for name in ("image_mean", "image_std"))
            return {"pixel_values": ((x / 255 - mean) / sd).to(device), "targets": y.to(device)}

        width = int((x != PADDING).sum(1).max())
        x = x[:, :width]
        inputs = {"input_ids": x.clamp(min=0), "attention_mask": (x != PADDING).long()}  # GPT-2 has no pad token
        inputs["targets"] = y if self.classes else y[:, :width]
        return {name: tensor.to(device) for name, tensor in inputs.items()}

    def apply(self, model: Any, inputs: dict[str, Tensor]) -> Any:
        """Return mean-pooled features (n, d) for the head, or the logits (n, length, tokens) of a language model."""
        if self.tokenizer is None:
            hidden = model(pixel_values=inputs["pixel_values"]).last_hidden_state
            return hidden.mean((2, 3)) if hidden.ndim == 4 else hidden.mean(1)

        mask = inputs["attention_mask"]
        no_cache = {"use_cache": False} if hasattr(getattr(model, "config", None), "use_cache") else {}
        output = model(input_ids=inputs["input_ids"], attention_mask=mask, **no_cache)
        values = output.last_hidden_state if self.classes else output.logits
        if values.shape[1] > mask.shape[1]:  # prompt tuning has put its own tokens in front
            values = values[:, -mask.shape[1] :]
        return (values * mask[..., None]).sum(1) / mask.sum(1, keepdim=True) if self.classes else values


@lru_cache(maxsize=1)
def load_task(source: Source) -> Task:
    """Read the data of a task.

    Raises:
        BadParameter: The data are missing or too few, have changed, or do not suit the model.
    """
    for option, digest in (("text", source.text_digest), ("images", source.images_digest)):
        location = getattr(source, option)
        if location and hash_files(option, location) != digest:
            raise BadParameter(f"{option}: {location} has changed since the experiment was declared")

    if not source.model:
        grouped = write_sentences()
        return _label_texts(source, grouped, word_tokenizer(text for texts in grouped.values() for text in texts))
    folder = locate(source.model, INDEX)
    with guard_loading(f"the model at '{source.model}'"):
        config = from_transformers("AutoConfig", folder)
    if config.is_encoder_decoder:
        raise BadParameter(f"'{source.model}' is an encoder-decoder: give a model like BERT, GPT-2 or ViT")
    if source.layers > getattr(config, "num_hidden_layers", 0):
        raise BadParameter(f"'{source.model}' cannot be cut to {source.layers} layers: set layers to 0 for all")
    return _read_images(source, folder) if source.images else _read_text(source, folder, config)


def write_sentences(per_label: int = 800) -> dict[str, list[str]]:
    """Write active and passive sentences, labelled by the animal that acts. The words alone leave two candidates."""
    draw = random.Random(0).choice
    animals = ["dog", "cat", "horse", "fox"]
    verbs = ["chased", "followed", "watched", "pushed", "found", "helped", "called", "passed", "heard", "met"]
    traits = ["old", "young", "big", "small", "red", "black", "white", "happy", "sad", "lazy", "wild", "quiet"]

    def write(actor: str) -> str:
        other = draw([animal for animal in animals if animal != actor])
        first, second, verb = f"{draw(traits)} {actor}", f"{draw(traits)} {other}", draw(verbs)
        return draw([f"the {first} {verb} the {second}", f"the {second} was {verb} by the {first}"])

    return {actor: [write(actor) for _ in range(per_label)] for actor in animals}


def _read_text(source: Source, folder: Path, config: Any) -> Task:
    if not any(any(folder.glob(pattern)) for pattern in _TOKENIZER_FILES):
        raise BadParameter(f"'{source.model}' has no tokeniser: save one into its folder, or give a model of text")
    tokenizer = load_tokenizer(str(folder))
    if len(tokenizer) > config.get_text_config().vocab_size:
        raise BadParameter(f"the tokeniser of '{source.model}' has more tokens than the model: use the model's own")
    longest = min(tokenizer.model_max_length, getattr(config, "max_position_embeddings", source.length))
    if source.length > longest:
        raise BadParameter(f"'{source.model}' reads at most {longest} tokens: add --set \"*.length={longest}\"")
    if not source.text:
        return _label_texts(source, write_sentences(), tokenizer)

    path = Path(source.text)
    if path.is_dir():
        raise BadParameter(f"text: {path} is a folder: give a table, or one file of text")
    table = read_table(path) if _TABLE_ENDINGS & {ending.lower() for ending in path.suffixes} else None
    if table and not {"prompt", "completion"} <= {name.lower() for name in table.columns}:
        for name in ("label_column", "text_column"):
            try:
                table.find(getattr(source, name))
            except BadParameter as error:
                raise BadParameter(f'{str(error).rstrip(".")}. Name yours with --set "*.{name}=NAME"') from None
        grouped = texts_by_label(source.text, source.text_column, source.label_column, words=0)
        return _label_texts(source, grouped, tokenizer)

    if not any(name.endswith(("CausalLM", "LMHeadModel")) for name in config.architectures or ()):
        raise BadParameter(
            f"{path.name} is read for language modelling, but '{source.model}' does not predict the next token: give a "
            "model like GPT-2, or a table with the columns text and label"
        )
    if table:
        return _join_completions(source, table, tokenizer)
    tokens = torch.tensor(_encode(tokenizer, whole_text(source.text)), dtype=torch.int64)
    passages = tokens.unfold(0, source.length + 1, source.length) if len(tokens) > source.length else tokens[:0, None]
    parts = _split({f"passages of {source.length} tokens": _list_distinct(passages)})  # in the order of the text
    return Task(source, passages[:, :-1], passages[:, 1:], parts, tokenizer=tokenizer)


def _encode(tokenizer: Any, text: str) -> list[int]:
    return list(tokenizer(text, add_special_tokens=False, verbose=False)["input_ids"])


def _label_texts(source: Source, grouped: dict[str, list[str]], tokenizer: Any) -> Task:
    x = padded_tokens([text for texts in grouped.values() for text in texts], tokenizer, source.length)
    y = torch.tensor([label for label, texts in enumerate(grouped.values()) for _ in texts])
    rows = [row for row in _list_distinct(x) if x[row, 0] != PADDING]
    return Task(source, x, y, _split_classes(rows, y, list(grouped)), list(grouped), tokenizer)


def _join_completions(source: Source, table: Any, tokenizer: Any) -> Task:
    """Make rows in which only the completion and the end token count. Rows with one prompt stay in one part."""
    prompts, completions = table.as_written("prompt"), table.as_written("completion")
    is_whole = prompts.notna() & completions.notna()
    pairs = list(zip(prompts[is_whole], completions[is_whole], strict=True))
    random.Random(0).shuffle(pairs)
    start = [token for token in tokenizer("")["input_ids"][:1] if token == tokenizer.bos_token_id]
    end = [] if tokenizer.eos_token_id is None else [tokenizer.eos_token_id]

    x, y = (torch.full((len(pairs), source.length), fill) for fill in (PADDING, IGNORED))
    prompt_of_row = {}
    for row, (prompt, completion) in enumerate(pairs):
        question = _encode(tokenizer, str(prompt))
        answer = (_encode(tokenizer, str(completion)) + end)[: source.length - min(len(question), source.length // 2)]
        context = start + question[-(source.length + 1 - len(answer) - len(start)) :]  # the prompt's end matters most
        if question and answer:
            x[row, : len(context) + len(answer) - 1] = torch.tensor(context + answer[:-1])
            y[row, len(context) - 1 : len(context) + len(answer) - 1] = torch.tensor(answer)
            prompt_of_row[row] = tuple(question)

    rows_by_prompt: dict[tuple[int, ...], list[int]] = {}
    for row in filter(prompt_of_row.__contains__, _list_distinct(torch.cat([x, y], 1))):
        rows_by_prompt.setdefault(prompt_of_row[row], []).append(row)
    groups = list(rows_by_prompt.values())
    parts = _split({"prompts": range(len(groups))})
    parts = {part: torch.tensor([row for i in numbers for row in groups[i]]) for part, numbers in parts.items()}
    return Task(source, x, y, parts, tokenizer=tokenizer)


def _read_images(source: Source, folder: Path) -> Task:
    from PIL import Image, ImageOps

    if not (folder / "preprocessor_config.json").is_file():
        raise BadParameter(f"'{source.model}' has no preprocessor_config.json: give a model of images, such as ViT")
    processor = {"image_mean": 0.0, "image_std": 1.0} | read_settings(folder / "preprocessor_config.json")
    native: Any = processor.get("crop_size") or processor.get("size") or 224
    size = source.size or (min(filter(None, native.values())) if isinstance(native, dict) else native)

    root = Path(source.images)
    files = [file for file in list_files(root) if root.is_dir() and file.parent != root]
    random.Random(0).shuffle(files)
    names = [file.relative_to(root).parts[0] for file in files]
    classes = sorted(set(names))
    if len(classes) < 2 or {"train", "test"} <= set(classes):
        found = ", ".join(classes) or "none"
        raise BadParameter(f"images: {root} needs a subfolder for each of at least two classes, and has {found}")

    with tempfile.TemporaryFile() as backing:  # the images need not fit into memory
        pixels = np.memmap(backing, np.uint8, "w+", shape=(len(files), 3, size, size))
    for row, file in enumerate(files):
        image = ImageOps.fit(read_image(file, 3), (size, size), Image.Resampling.BICUBIC)
        pixels[row] = np.asarray(image).transpose(2, 0, 1)
    x = torch.from_numpy(pixels)
    y = torch.from_numpy(np.searchsorted(classes, names))
    return Task(source, x, y, _split_classes(_list_distinct(x), y, classes), classes, processor=processor)


def _list_distinct(x: Tensor) -> list[int]:
    """Return the first of each set of equal rows."""
    first: dict[bytes, int] = {}
    for number, row in enumerate(x.numpy()):
        first.setdefault(hashlib.sha256(row.tobytes()).digest(), number)
    return list(first.values())


def _split_classes(rows: Iterable[int], y: Tensor, classes: Sequence[str]) -> dict[str, Tensor]:
    distinct = torch.tensor(list(rows), dtype=torch.int64)
    return _split({f"rows of '{name}'": distinct[y[distinct] == label].tolist() for label, name in enumerate(classes)})


def _split(groups: dict[str, Sequence[int]]) -> dict[str, Tensor]:
    """Cut each group of rows into the three parts, which so keep the balance of the classes."""
    parts: dict[str, list[int]] = {part: [] for part in PARTS}
    for name, rows in groups.items():
        if len(rows) < _MIN_ROWS:
            raise BadParameter(f"the data have {len(rows)} different {name}, expected at least {_MIN_ROWS}: add more")
        held_out = max(1, len(rows) // 5)
        parts["train"] += rows[: -2 * held_out]
        parts["validation"] += rows[-2 * held_out : -held_out]
        parts["test"] += rows[-held_out:]
    return {part: torch.tensor(rows) for part, rows in parts.items()}
