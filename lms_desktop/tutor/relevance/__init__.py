"""Classifies students' messages: are they about the course, what do they ask for, and is someone at risk?

Start with `classifier.RelevanceClassifier`, which decides whether to answer a question, ask for clarification
or decline. It uses `intent`, which labels a message as a subject question, a request for a solution, chat and
so on. `coverage` revises the decision once the reranker has scored the retrieved passages. `safety` runs
independently, and detects signs of self-harm or abuse.
"""
