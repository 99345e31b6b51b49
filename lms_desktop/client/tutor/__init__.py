"""The user's side of the AI tutor: conversations, practice and settings.

Answers are generated elsewhere, by the worker in `lms_desktop.tutor`. Start with the `tutor` module here,
which signs a question, streams the answer and stores both as an exchange (`exchanges.Exchange`). `chat.Chat`
holds what the screen shows meanwhile, and `conversations` loads earlier exchanges.

`practice`, `mastery` and `reviews` provide ungraded practice with spaced repetition. `tutor_settings`,
`tutor_trials` and `insights` are for staff.
"""
