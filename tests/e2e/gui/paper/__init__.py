"""A class of 30 takes a test on paper, from printing to returned scripts."""
