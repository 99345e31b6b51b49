"""A model-based test of a small school over several years.

`story` turns a seed into a list of `actions`. `simulation` gives each action to the `driver`, which performs
it through the client API on real nodes, and to the `oracle`, which predicts the result. `checks` compares the
two. The actions, the story and the oracle import nothing from the product.

`lab_story` and `lab_driver` extend the story and the driver to four computers, with the faults of
`tests.campaign`.
"""
