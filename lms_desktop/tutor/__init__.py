"""The tutor: retrieval-augmented question answering over course documents, in a worker process.

- `ingest`: text extraction, OCR, chunking into passages and parsing of assignment tasks.
- `retrieval`: the sentence encoder, the dense and lexical indexes, the reranker, and extractive answers.
- `relevance`: the relevance, intent and safety classifiers.
- `llm`: model management, inference, prompting and grounding of generated answers.
- `task_hints`, `work_review`: help with assignments that does not give away solutions.
- `worker`: the process that ties these together.
"""
