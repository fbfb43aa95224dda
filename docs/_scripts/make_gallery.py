"""Write docs/gallery.md and its thumbnails: ``python docs/_scripts/make_gallery.py [SCRIPT ...]``.

Without arguments, the command takes a few seconds, and makes the thumbnails from the existing figures. Scripts of
docs/examples/ that you name are run first, and their figure and output are saved in docs/examples/output/.
"""

from __future__ import annotations

import argparse
import ast
import hashlib
import re
import shutil
import subprocess
import sys
import tempfile
import textwrap
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path

from docstrings import anchor, prose
from PIL import Image, ImageOps
from PIL.PngImagePlugin import PngInfo

DOCS = Path(__file__).resolve().parents[1]
GALLERY = DOCS / "gallery.md"
EXAMPLES = DOCS / "examples"
OUTPUT = EXAMPLES / "output"
WIDTH, HEIGHT = 480, 320  # of a thumbnail, in pixels
COLUMNS = 3


@dataclass(frozen=True)
class Card:
    """An entry of the gallery.

    Attributes:
        title: A few words.
        caption: At most 60 characters, or GitHub makes the card wider than its neighbours.
        source: A script or a guide, as a path below docs/.
        shows: For a guide, the name of its figure in docs/figures/.
        crop: The part of a PNG figure in the thumbnail: left, top, right and bottom, from 0 to 1.
    """

    title: str
    caption: str
    source: str
    shows: str = ""
    crop: tuple[float, float, float, float] = (0, 0, 1, 1)

    @property
    def figure(self) -> Path:
        """The figure at full size."""
        return DOCS / "figures" / self.shows if self.shows else OUTPUT / f"{Path(self.source).stem}.png"

    @property
    def thumbnail(self) -> Path:
        """The small copy of the figure."""
        return DOCS / "figures/gallery" / self.figure.name

    @property
    def digest(self) -> str:
        """A hash of the figure and the crop. The thumbnail records it, so that a test can find a stale thumbnail."""
        return hashlib.sha256(self.figure.read_bytes() + repr(self.crop).encode()).hexdigest()[:16]

    @property
    def link(self) -> str:
        """The script, or the section of the guide that shows the figure."""
        if not self.shows:
            return self.source
        above, found, _ = (DOCS / self.source).read_text().partition(f"figures/{self.shows})")
        if not found:
            raise ValueError(
                f"{self.source} does not show {self.shows}: correct its card in docs/_scripts/make_gallery.py"
            )
        headings = re.findall(r"^##+ (.*)", above, flags=re.M)
        return f"{self.source}#{anchor(headings[-1])}" if headings else self.source


SECTIONS = {
    "First steps": [
        Card("The three core settings", "The recommended agents beside controls.", "tutorial.md", "tour.png"),
        Card("Inside UCB", "The mean and upper bound of each arm.", "stochastic.md", "indices.png"),
        Card("A figure for a paper", "A new agent on random graphs.", "idea-to-paper.md", "paper.svg"),
    ],
    "Side information": [
        Card(
            "A social network",
            "Where an agent explores in Les Misérables.",
            "side-observations.md",
            "les_miserables.png",
            (0.5, 0.09, 1, 0.92),
        ),
        Card(
            "The optimal allocation",
            "Plays of each arm, beside the linear program.",
            "side-observations.md",
            "allocation.svg",
        ),
        Card("Your own graph", "A feedback graph from a CSV file.", "side-observations.md", "own_graph.svg"),
        Card("Heavy tails", "UCB on truncated means of Pareto rewards.", "examples/heavy_tails_on_a_graph.py"),
        Card("Similar arms", "Arms arrive over time and reveal each other.", "examples/similar_arms.py"),
        Card("Stock levels", "A level reveals the profit of all lower levels.", "examples/inventory.py"),
        Card("Causal bandit", "Watching the causes replaces interventions.", "examples/causal_bandit.py"),
        Card(
            "Regret against graphs",
            "The spectral gap and the independence number.",
            "examples/regret_against_graphs.py",
        ),
    ],
    "Multi-agent bandits": [
        Card("Gossip", "Group regret beside the lower bound.", "results/multi-agent.md", "multi-agent.svg"),
        Card(
            "The limits of gossip",
            "Situations in which learning alone is better.",
            "multi-agent.md",
            "multi-agent-robustness.svg",
        ),
        Card("Changing networks", "Thompson sampling over links that fail.", "examples/changing_networks.py"),
        Card("Federated LinUCB", "The messages between clients and a server.", "examples/federated_linear.py"),
        Card("Personalisation", "Clients mix their own and a common objective.", "examples/personalised_federated.py"),
        Card("Clusters of users", "A recommender pools similar users.", "examples/user_clusters.py"),
        Card("Matching market", "Players compete for arms that rank them.", "examples/matching_market.py"),
        Card("A corrupted team", "An adversary has one budget for all learners.", "examples/corrupted_team.py"),
    ],
    "Contextual bandits": [
        Card("Non-linear rewards", "Four agents on wheel bandits and tables.", "contextual.md", "contextual.svg"),
        Card("Corrupted rewards", "An adversary flips the first rewards.", "examples/corrupted_rewards.py"),
        Card("A torch agent", "A network learns digits from bandit feedback.", "neural-agents.md", "neural-agents.png"),
        Card("NeuralUCB as released", "The training recipes of two public programs.", "examples/neural_ucb_recipe.py"),
    ],
    "Reinforcement learning": [
        Card(
            "Offline model-based RL", "Penalties for uncertainty, and their tuning.", "examples/offline_model_based.py"
        ),
        Card(
            "Quantum circuits",
            "An agent builds noisy circuits gate by gate.",
            "examples/quantum_architecture_search.py",
        ),
    ],
    "Diffusion and LoRA": [
        Card("Image variations", "A diffusion model redraws a noisy photograph.", "examples/diffusion_editing.py"),
        Card(
            "Image restoration",
            "A diffusion model solves inverse problems.",
            "diffusion.md",
            "ddpm.png",
            (0.705, 0, 1, 0.46),
        ),
        Card(
            "Training objectives", "Three paths from data to noise, tuned equally.", "examples/diffusion_objectives.py"
        ),
        Card("LoRA fine-tuning", "An adapter teaches DistilBERT sentiment.", "examples/lora_sentiment.py"),
        Card("GLUE", "The table of a LoRA paper: methods by tasks.", "examples/glue.py", crop=(0.66, 0.06, 1, 0.93)),
    ],
}
CARDS = [card for cards in SECTIONS.values() for card in cards]
SCRIPTS = {DOCS / card.source: card for card in CARDS if not card.shows}

INTRODUCTION = """\
# Gallery

<!-- Written by docs/_scripts/make_gallery.py. -->

Each picture leads to the code or command that draws it. A *script* is a complete study in one file: copy the file, run
it with `python`, and change it into your own study. The other pictures lead to a section of the manual."""


# --- pages


def format_gallery(format_cards: Callable[[list[Card]], str]) -> str:
    """Return the gallery, with `format_tables` for the repository or `format_list` for the site."""
    sections = [f"## {title}\n\n{format_cards(cards)}" for title, cards in SECTIONS.items()]
    return "\n\n".join([INTRODUCTION, *sections]) + "\n"


def format_tables(cards: list[Card]) -> str:
    """Format cards as tables, which are the only grid that GitHub shows."""
    tables = []
    for start in range(0, len(cards), COLUMNS):
        columns = [
            (card.title, ":-:", format_thumbnail(card), f"{card.caption}<br>{format_links(card)}")
            for card in cards[start : start + COLUMNS]
        ]
        tables.append("\n".join(f"| {' | '.join(row)} |" for row in zip(*columns, strict=True)))
    return "\n\n".join(tables)


def format_list(cards: list[Card]) -> str:
    """Format cards as a list, which site.css lays out as a grid."""
    lines = []
    for card in cards:
        label = "" if card.shows else " *script*"
        lines.append(f"- {format_thumbnail(card)} **[{card.title}]({card.link})**{label}<br>{card.caption}")
    return "\n".join(lines)


def format_thumbnail(card: Card) -> str:
    """Return the thumbnail as a link."""
    return f"[![{card.title}]({card.thumbnail.relative_to(DOCS)})]({card.link})"


def format_links(card: Card) -> str:
    """Return links to the guide, or to the script and its results."""
    if card.shows:
        return f"[manual]({card.link})"
    figure = card.figure.relative_to(DOCS)
    return f"[script]({card.link}) · [figure]({figure}) · [output]({figure.with_suffix('.txt')})"


def format_example(script: Path) -> str:
    """Return the site's page for a script: its docstring, figure, output and code."""
    card, source = SCRIPTS[script], script.read_text()
    text, _, command = (ast.get_docstring(ast.parse(source)) or "").rpartition("\n\n")
    code = source.split('"""', 2)[2].strip()
    output = "\n".join(textwrap.fill(line, 120) for line in card.figure.with_suffix(".txt").read_text().splitlines())
    blocks = [
        f"# {card.title}",
        re.sub(r"github\.com/[\w/-]+", r"[\g<0>](https://\g<0>)", prose(text)),
        f"![{card.caption}](output/{card.figure.name})",
        "## Output",
        f"```text\n{output}\n```",
        "## Code",
        f"Save the code as `{script.name}`, or take that file from `docs/examples/`, and run `{command.strip()}`.",
        f"```python\n{code}\n```",
    ]
    return "\n\n".join(blocks) + "\n"


# --- figures


def run_example(script: Path, output: Path = OUTPUT) -> None:
    """Run a script in an empty folder, and save its figure and its output.

    The script gets a copy of the data in the working directory's folder of its name, such as ``glue``.
    """
    with tempfile.TemporaryDirectory() as folder:
        if Path(script.stem).is_dir():
            shutil.copytree(script.stem, Path(folder, script.stem))
        printed = subprocess.check_output([sys.executable, script], cwd=folder, text=True)
        shutil.copy(Path(folder, f"{script.stem}.png"), output)
    (output / f"{script.stem}.txt").write_text(printed)


def write_png_thumbnail(card: Card) -> None:
    """Crop a figure, and fit it on a white canvas."""
    with Image.open(card.figure) as figure:
        left, top, right, bottom = card.crop
        part = figure.crop((left * figure.width, top * figure.height, right * figure.width, bottom * figure.height))
    thumbnail = ImageOps.pad(part.convert("RGB"), (WIDTH, HEIGHT), Image.Resampling.LANCZOS, color="white")

    metadata = PngInfo()
    metadata.add_text("Source", card.digest)
    thumbnail.save(card.thumbnail, optimize=True, pnginfo=metadata)


def write_svg_thumbnail(card: Card) -> None:
    """Fit a figure on a white canvas. The thumbnail stays an SVG file, so that no renderer is needed."""
    attributes, _, body = card.figure.read_text().partition("<svg")[2].partition(">")
    attributes = re.sub(r'\s(width|height)="[^"]*"', "", attributes)
    body = re.sub(r' d="[^"]*"', lambda path: re.sub(r"(\.\d)\d+", r"\1", path[0]), body)  # 0.1 pt is exact enough
    card.thumbnail.write_text(
        f'<svg xmlns="http://www.w3.org/2000/svg" width="{WIDTH}" height="{HEIGHT}" viewBox="0 0 {WIDTH} {HEIGHT}">'
        f'<!-- {card.digest} --><rect width="100%" height="100%" fill="white"/>'
        f"<svg{attributes}>{' '.join(body.split())}</svg>\n"
    )


def list_stale_cards() -> list[Card]:
    """Return the cards whose thumbnail is missing, or was made from another figure."""
    return [
        card for card in CARDS if not (card.thumbnail.exists() and card.digest.encode() in card.thumbnail.read_bytes())
    ]


def main() -> None:
    """Write the gallery, and the thumbnails that are stale."""
    for card in list_stale_cards():
        card.thumbnail.parent.mkdir(exist_ok=True)
        if card.figure.suffix == ".svg":
            write_svg_thumbnail(card)
        else:
            write_png_thumbnail(card)
    GALLERY.write_text(format_gallery(format_tables))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("scripts", nargs="*", type=Path, help="files of docs/examples/ to run first")
    for path in parser.parse_args().scripts:
        run_example(path.resolve())
    main()
