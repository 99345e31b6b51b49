"""Runs and tests students' Python and SQL in CPython on WebAssembly. It knows nothing of the school.

A program gets a new interpreter, a temporary folder and no network. Its running time is limited by fuel,
wasmtime's count of instructions, so a slow computer gives the same result as a fast one.

- `process.Sandbox` is the app's handle to the subprocess in `server`, which runs one program at a time.
- `autograder.Autograder` runs a test suite on a submission. `autograder.calibrate` derives the limits from
  the model solution, which is the teacher's own answer.
- `folders` and `importer` read a teacher's existing tests from disk.
- `image` builds the image: the interpreter and `resources/sandbox`, compiled to machine code.

Start with `process.Sandbox.run`, then read `autograder`.

The image already has the standard library, pytest and the code that drives a run loaded, because loading them
would take longer than a typical test. That code also hides differences between WASI and a desktop, as
`reject_empty_path` does (findings/wasi_python_empty_path_exists.sh). `turtle` draws on a stand-in for Tk's
canvas and sends typed shapes (`drawing`), so the app never parses SVG from a student's program.
"""
