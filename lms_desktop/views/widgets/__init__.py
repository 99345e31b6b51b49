"""Reusable controls and helpers from which the screens are built.

Start with `common`, whose factories create labels, buttons and layouts. Most screens also use
`dialogs.Dialog` for forms, `tables.Table` for lists, `tasks.TaskScope` for background work and
`notifications.Notifier` for toasts. `theme` defines the colours, and `direction` supports right-to-left
languages.
"""
