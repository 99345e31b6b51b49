"""Applies an edit of a posted item to its copies in other courses.

A correction is a three-way merge of the item before the edit, the item after it, and one copy. Its unit is a
`ItemPart`. Nothing is stored but the `CopyLinks`, and a copy is changed by ordinary edits.
"""
