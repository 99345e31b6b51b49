"""The screens of the AI tutor, which answers students' questions from the course materials.

Start with `views.chat.tutor_chat`. That page shows each exchange (a question and its answer) in an
`exchange_card.ExchangeCard`. Staff read conversations and change settings in `tutor_management`, and try
questions in `tutor_trial`. The answers are produced by `lms_desktop.tutor`, in another process.
"""
