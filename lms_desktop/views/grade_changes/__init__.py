"""Previews of actions that change what students see as their grades.

Staff see who is affected before a released grade or a course total changes. Start with `preview`, whose
functions a form awaits before it saves. `release_dialogs` confirms releases and regrades, and
`change_history` shows past changes.
"""
