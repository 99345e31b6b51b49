"""Class discussions: reading, writing and moderating posts.

A topic is an assignment in which students post. Each post is encrypted for its author and the staff. To share
a post, its key is also wrapped with a topic key, which the whole class has. A held post is not shared until
staff approve it or reveal the topic's posts.

Start with `topics`, which loads a `Discussion` and writes posts. `keys` encrypts and decrypts them, `sharing`
distributes topic keys, and `moderation` has the staff's actions.
"""
