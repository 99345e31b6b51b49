# The hooks use the pinned tools in .venv, so activate it before committing.
repos:
  - repo: local
    hooks:
      - id: ruff-check
        name: ruff check
        entry: ruff check --fix --force-exclude
        language: system
        types: [python]
      - id: ruff-format
        name: ruff format
        entry: ruff format --force-exclude
        language: system
        types: [python]
      - id: import-linter
        name: import layers
        entry: lint-imports --no-logo
        language: system
        files: ^(lms_desktop/|pyproject\.toml$)
        pass_filenames: false
      - id: translations
        name: translations
        entry: python packaging/strings.py --check
        language: system
        files: ^(lms_desktop|resources/translations)/
        pass_filenames: false
