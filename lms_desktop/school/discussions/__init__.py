"""Class discussions: topics, their keys, posts and moderation.

A topic is an assignment in which students write posts. Each post is encrypted, and classmates can read it
only once its key has been shared with the class.

Start with `topics`, which defines the tables and terms. `posts` and `moderation` have the commands, `keys`
manages the key that the class shares, and `listing` decides what each reader sees.

See docs/design/keys.md#discussions.
"""
