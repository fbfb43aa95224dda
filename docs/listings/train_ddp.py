"""A training script for DistributedDataParallel, which the trial in data_parallel.py starts."""

import json
import os
import sys
from pathlib import Path

import torch
from torch import distributed, nn

config = json.loads(sys.argv[1])
device = config["device"]
if device == "cuda":
    torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
distributed.init_process_group("nccl" if device == "cuda" else "gloo")
rank = distributed.get_rank()

torch.manual_seed(config["seed"])  # all ranks draw the same data, and each rank trains on its shard
x = torch.randn(64, 4).to(device)
y = x.sum(dim=1, keepdim=True)
shard = slice(rank, None, distributed.get_world_size())
model = nn.parallel.DistributedDataParallel(nn.Linear(4, 1).to(device))
optimiser = torch.optim.SGD(model.parameters(), lr=config["lr"])

losses = []
for _ in range(20):
    optimiser.zero_grad()
    (model(x[shard]) - y[shard]).square().mean().backward()
    optimiser.step()
    losses.append((model.module(x) - y).square().mean().item())

if rank == 0:
    Path(config["out"]).write_text(json.dumps(losses))
distributed.destroy_process_group()
