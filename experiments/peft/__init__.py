"""Parameter-efficient fine-tuning (PEFT): the usual comparison, meta-learning (LoRA-ML), and decentralised training.

`fine_tune`, `meta_lora_text` and `just_one_byte` fine-tune transformers with the library ``peft``. The others train
small networks, many seeds at once. The methods are in `bandits.neural.methods.peft`. Files here import torch inside
functions only.
"""
