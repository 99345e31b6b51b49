"""The question types, one per module.

Start with `base.ItemBody`, the interface that each type implements: `fields` lists the inputs that students
see, `validate` checks the author's settings and `evaluate` scores a response. `true_false` is a short
example. A new type must also be listed in `assessment.items.AnyBody`.
"""
