"""Turns the responses to a quiz, on screen or on paper, into draft grades."""
