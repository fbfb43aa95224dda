"""Time of the generation in the trial `fine_tune` against a plain batched loop of ``generate``, in CPU seconds.

    python benchmarks/neural/fine_tune_generation.py --model HuggingFaceTB/SmolLM2-135M --text gsm8k

The data need the columns question and answer. Both loops use one LoRA model, and batches of prompts sorted by length.
"""

from __future__ import annotations

import argparse
import time
from typing import Any

import torch

from bandits import trial
from bandits.neural.methods.peft.fine_tuning.generation import generate_answers


def generate_plainly(model: Any, tokenizer: Any, prompts: list[str], batch_size: int, n_tokens: int) -> list[str]:
    """Generate as the users of transformers do."""
    tokenizer.pad_token = tokenizer.eos_token
    answers = []
    for first in range(0, len(prompts), batch_size):
        some = prompts[first : first + batch_size]
        inputs = tokenizer(some, add_special_tokens=False, padding=True, padding_side="left", return_tensors="pt")
        tokens = model.generate(**inputs, max_new_tokens=n_tokens, do_sample=False, pad_token_id=tokenizer.pad_token_id)
        answers += tokenizer.batch_decode(tokens[:, inputs["input_ids"].shape[1] :], skip_special_tokens=True)
    return answers


def main() -> None:
    """Print the ratio of the times, and the number of equal answers."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--model", required=True)
    parser.add_argument("--text", required=True)
    parser.add_argument("--rows", type=int, default=32)
    parser.add_argument("--max-new-tokens", type=int, default=32)
    arguments = vars(parser.parse_args())
    n_rows = arguments.pop("rows")
    n_tokens = arguments["max_new_tokens"]

    torch.set_num_threads(1)
    columns = {"text_column": "question", "label_column": "answer", "objective": "completion"}
    instance = trial("fine_tune", **columns, **arguments).build()
    task = instance._load_task()
    training = instance._prepare(task.load_model(), 0)
    rows = task.select_questions(task.division.parts["test"])[:n_rows]
    rows.sort(key=lambda row: -len(task.questions[row].prompt))
    prompts = [task.tokenizer.decode(task.questions[row].prompt) for row in rows]
    model = training.tuner.model.eval()
    generate_plainly(model, task.tokenizer, prompts[-1:], 1, 1)  # reads the weights

    start = time.process_time()
    plain = generate_plainly(model, task.tokenizer, prompts, training.pass_rows, n_tokens)
    middle = time.process_time()
    own = generate_answers(training, rows, n_tokens)
    ratio = (time.process_time() - middle) / (middle - start)

    n_equal = sum(own[row].text == text for row, text in zip(rows, plain, strict=True))
    print(f"generation {ratio:.2f} x {middle - start:.1f} s; {n_equal} of {len(rows)} answers are equal")


if __name__ == "__main__":
    main()
