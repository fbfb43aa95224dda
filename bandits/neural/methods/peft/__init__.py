"""Parameter-efficient fine-tuning (PEFT): LoRA, meta-learning for it, and decentralised fine-tuning."""
