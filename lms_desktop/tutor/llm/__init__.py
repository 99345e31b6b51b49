"""Language models: installation, batched inference, prompting and grounding of their answers."""
