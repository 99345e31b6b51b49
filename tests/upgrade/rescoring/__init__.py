"""A school that release 0.1.0 wrote, with late work and answers that later releases score differently."""
