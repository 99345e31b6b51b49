"""Hybrid passage retrieval: sentence embeddings, BM25 and the index that stores them."""
