"""Pages for private messages between students and course staff.

Start with `thread_view.ThreadPage`, the base class of the pages in `student_messages` and `staff_messages`.
`reply_form` adds a post to a thread, and `new_message` lets staff start a thread. A class answer is a staff
reply that is published to the whole class.
"""
