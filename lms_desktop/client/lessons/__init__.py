"""Teach a lesson: show the class an item, ask it a question, and see who is here.

Start with `steps`, which loads what a lesson shows now. `teaching` changes that.
"""
