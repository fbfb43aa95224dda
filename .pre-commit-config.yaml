# The hooks are commands of the Makefile, so that a commit and CI agree.
default_install_hook_types: [pre-commit, pre-push]
repos:
  - repo: local
    hooks:
      - { id: lint, name: ruff and formatting, entry: make lint, language: system, pass_filenames: false }
      - { id: types, name: mypy, entry: make types, language: system, pass_filenames: false }
      - { id: test, name: tests, entry: make test, language: system, pass_filenames: false, stages: [pre-push] }
