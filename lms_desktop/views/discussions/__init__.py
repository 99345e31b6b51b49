"""The posts of a class discussion, for its students and staff.

A discussion is an assignment, which the code calls a topic. Start with `panel.DiscussionPanel`, which loads a
topic's posts. `post_list` and `cards` display them, and `actions.TopicActions` replies, edits and moderates.
"""
