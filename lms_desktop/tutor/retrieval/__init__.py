"""Finds the passages of a course that answer a question.

Start with `evidence.find_evidence`. It calls `search.retrieve`, which combines sentence embeddings
(`encoder`) with lexical search (`bm25`), and then reorders the hits with a cross-encoder (`reranker`).
`search.select_quotes` quotes the best hits whole.

`index.IndexStore` keeps passages and embeddings in SQLite, and `index.CourseIndex` is the in-memory snapshot
of one course that is searched. `vectors` defines how embeddings are stored, and `vector_fetcher` gets them
from another computer. `bert`, `model_cache` and `tokenizer` load and run the models.
"""
