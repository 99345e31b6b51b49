"""The tutor: retrieval-augmented question answering over a course's documents, in a worker process.

Documents are split into passages and indexed in advance. For each question, the tutor decides whether it is
about the course, finds the passages that answer it and quotes them. If a language model is installed, the
model can also write an answer from those quotes.

- `worker`: the process and its threads. Start here, and then read `routing`, which interprets a question in
  the context of its conversation and assignment.
- `ingest`: text extraction, OCR, chunking into passages and parsing of assignment tasks.
- `retrieval`: the sentence encoder, the dense and lexical indexes, the reranker, and the choice of quotes.
- `relevance`: the relevance, intent and safety classifiers.
- `llm`: model management, inference, prompting and grounding of generated answers.
- `checking`: checks of a student's arithmetic and algebra, without a language model.
- `study`: summaries and review questions.
- `homework`, `answer_keys`: find the passages that solve a task, which are hidden while it is open.
- `task_hints`, `work_review`: help with assignments that does not give away solutions.
- `standalone`: runs the tutor on a local folder, without a school.
"""
