"""The GLUE table of a LoRA paper, for the tasks in your folder `glue`, as GLUE distributes it.

Differences from papers: a tiny BERT, 60 steps and two rates, too few to rank the methods.
First run `hf download google/bert_uncased_L-2_H-128_A-2`. The output is of three tasks.

    python glue.py
"""

from pathlib import Path

from bandits import NeuralExperiment, run, trial

SIZES = {"model": "google/bert_uncased_L-2_H-128_A-2", "length": 64, "steps": 60, "tries": 2}
TASKS = {name: {} for name in ("MNLI", "SST-2", "MRPC", "QNLI", "QQP", "RTE", "STS-B")}
TASKS["CoLA"] = {"text_column": 4, "label_column": 2, "metric": "matthews"}  # it has no header

if __name__ == "__main__":
    present = {folder.name for folder in Path("glue").iterdir()}
    trials = [
        trial("fine_tune", method=method, text=f"glue/{task}", **SIZES, **TASKS[task])
        for task in sorted(TASKS.keys() & present)
        for method in ("full", "lora")
    ]
    study = NeuralExperiment(name="glue", trials=trials, replications=3, keep=1)

    log = run(study, out="results/glue")
    print(log)
    Path("glue.tex").write_text(log.table().to_latex(), encoding="utf-8")
    log.plot(column="training_loss").savefig("glue.png")
