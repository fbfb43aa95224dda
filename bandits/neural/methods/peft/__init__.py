"""Parameter-efficient fine-tuning (PEFT): LoRA, and meta-learning for it."""
