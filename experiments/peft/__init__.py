"""Parameter-efficient fine-tuning (PEFT): trials and experiments on meta-learning for LoRA (LoRA-ML).

`meta_lora_text` fine-tunes transformers with the library ``peft``. The others train small networks, many seeds at once.
The methods are in `bandits.neural.methods.peft`. Files here import torch inside functions only.
"""
