"""The dialogs that import and export a whole course.

Start with `dialogs.CourseImportDialog`, which previews an import and lets the user choose parts of it in a
`picker.ImportPicker`. `dialogs.CourseExportDialog` writes a Common Cartridge. The file formats are
implemented in `lms_desktop.import_export`.
"""
