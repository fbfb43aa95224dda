"""In-context learning with softmax attention."""
