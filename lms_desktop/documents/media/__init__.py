"""Plays video and audio in a subprocess, so that decoders never run beside a user's keys.

Start with `playback.play`, the app's side. It sends the user's `messages.PlayerControls` and yields a
`messages.PlayerState` for each video frame. `server` is the subprocess, which decodes the file with Qt
Multimedia and plays the sound itself.

The app draws the frames, because a window in another process would need its own theme, language and screen
lock, and could not appear beside a grading form.
"""
