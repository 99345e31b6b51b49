"""Grades new submissions with a course's Gradescope autograder, and imports the scores into LMS Desktop.

Needs Linux, Python 3.9 and bubblewrap 0.8. See "Use your own grader" in the app's Help. Copy it to adapt it.

The grader, the compiler and one student's code run together in a sandbox. It has no network, and sees only
the system's programs and copies of the grader and that submission. The student's code can therefore read the
tests and forge its own results, but cannot reach the credentials or anyone else's work.
"""

import argparse
import fcntl
import hashlib
import json
import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import IO, Any

INCOMPLETE = 9  # the exit status of lms-desktop when some students have a problem
FIRST_CRASH_STATUS = 126  # From here on, the shell could not start the grader or a signal ended it.
MAX_RESULTS_BYTES = 10_000_001  # one more than the import accepts, so that it reports the excess
MAX_LOG_BYTES = 100_000
DISK_BYTES = 512 << 20
MAX_PROCESSES = 256
# Only parts of /etc, because it also holds secrets.
SYSTEM_PATHS = "usr bin sbin lib lib64 etc/alternatives etc/ld.so.cache etc/hosts etc/fonts etc/java* etc/R"
# Builds Gradescope's layout in memory. The results leave on standard output and the log on standard error,
# so the sandbox needs no writable folder on the host.
HARNESS = f"""
cd /autograder && cp -R /input/source /input/submission /input/submission_metadata.json . &&
    chmod -R u+w . && mkdir results && install source/run_autograder . || exit {FIRST_CRASH_STATUS}
touch .log && ln .log results/stdout  # Some graders replace the results folder.
./run_autograder >.log 2>&1
status=$?
tail -c {MAX_LOG_BYTES} .log >&2
cat results/results.json
exit $status
"""


def parse_arguments() -> argparse.Namespace:
    """Return the options, with absolute paths."""
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0], allow_abbrev=False)
    parser.add_argument("course", help="the course's code, title or ID")
    parser.add_argument("assignment", help="the assignment's title or ID")
    parser.add_argument("grader", type=resolve, help="the folder that contains run_autograder")
    parser.add_argument("--work", type=resolve, required=True, help="a folder for this assignment only")
    parser.add_argument("--credentials", type=resolve, required=True, help="see lms-desktop grading --help")
    parser.add_argument("--tools", type=resolve, action="append", default=[], help="a folder such as a venv")
    parser.add_argument("--seconds", type=int, default=120, help="time for each submission (default: 120)")
    parser.add_argument(
        "--memory", type=int, default=2048, help="MB per process (default: 2048; 0: no limit)"
    )
    parser.add_argument("--ignore-status", action="store_true", help="the grader exits with 1 if tests fail")
    parser.add_argument("--release", action="store_true", help="let students see their results")
    parser.add_argument("--published", action="store_true", help="show results marked after_published")
    parser.add_argument("--out-of", help="the grader's full score, if it is not the assignment's points")
    return parser.parse_args()


def resolve(text: str) -> Path:
    """Return an absolute path without links."""
    return Path(text).resolve()


def visible_paths(options: argparse.Namespace) -> list[Path]:
    """Return what the sandbox can read, apart from its inputs."""
    return [path for pattern in SYSTEM_PATHS.split() for path in Path("/").glob(pattern)] + options.tools


def sandbox_command(options: argparse.Namespace, inputs: dict[str, Path], script: str) -> list[str]:
    """Return the command that runs a shell script in the sandbox, with `inputs` read-only in /input."""
    # The user's environment may hold secrets, so not even bubblewrap gets it.
    command = ["env", "--ignore-environment", shutil.which("bwrap") or "bwrap"]
    command += ["--unshare-all", "--unshare-user", "--disable-userns", "--cap-drop", "ALL"]
    command += ["--die-with-parent", "--new-session", "--proc", "/proc", "--dev", "/dev"]
    for folder in ("/autograder", "/tmp", "/dev/shm"):
        command += ["--size", str(DISK_BYTES), "--tmpfs", folder]
    for path in visible_paths(options):
        command += ["--ro-bind", str(path), str(path)]
    for name, path in inputs.items():
        command += ["--ro-bind", str(path), f"/input/{name}"]
    command += ["--symlink", "/input/passwd", "/etc/passwd"]
    search_path = ":".join([*(f"{path}/bin" for path in options.tools), "/usr/local/bin:/usr/bin:/bin"])
    command += ["--remount-ro", "/dev", "--remount-ro", "/", "--setenv", "PATH", search_path]
    command += ["--setenv", "HOME", "/tmp", "--setenv", "LANG", "C.UTF-8"]
    command += ["prlimit", f"--nproc={MAX_PROCESSES}", f"--fsize={DISK_BYTES}", "--core=0"]
    if options.memory:
        command.append(f"--data={options.memory << 20}")  # Java cannot start with a limit on addresses.
    return [*command, "/bin/sh", "-c", script]


def check_setup(options: argparse.Namespace) -> None:
    """Exit if secrets would be visible, or if every submission would fail for the same reason."""
    for secret in (options.credentials, options.work):
        for path in (options.grader, *visible_paths(options)):
            if secret.is_relative_to(path.resolve()):
                sys.exit(f"Students' code could read {secret}. Move it out of {path}.")
    if not (options.grader / "run_autograder").is_file():
        sys.exit(f"There is no run_autograder in {options.grader}. Unzip the grader there.")
    check_sandbox(options)


def check_sandbox(options: argparse.Namespace) -> None:
    """Exit if this computer cannot start a sandbox."""
    if shutil.which("bwrap") is None or subprocess.call(sandbox_command(options, {}, "true")):
        sys.exit(
            "The sandbox cannot start. Install bubblewrap 0.8 or later, and allow user namespaces. On Ubuntu "
            '24.04, enable the AppArmor profile bwrap-userns-restrict: see "Use your own grader" in Help.'
        )


def fingerprint(options: argparse.Namespace) -> str:
    """Return a hash of the grader and its limits. When it changes, every submission is graded again."""
    settings = (options.seconds, options.memory, options.tools, options.ignore_status)
    digest = hashlib.sha256(repr(settings).encode())
    for path in sorted(options.grader.rglob("*")):
        if path.is_file():
            digest.update(os.fsencode(path) + hashlib.sha256(path.read_bytes()).digest())
    return digest.hexdigest()


def describe(assignment: dict[str, Any], submission: dict[str, Any]) -> dict[str, Any]:
    """Return the parts of Gradescope's submission_metadata.json that have an equivalent here."""
    return {
        "id": submission["id"],
        "created_at": submission["submitted"],
        "assignment": {
            "id": assignment["assignment"],
            "title": assignment["title"],
            "total_points": str(assignment["points"]),
            "due_date": submission["due"],
            "late_due_date": None,
        },
        "users": [{"name": submission["name"], "email": submission["username"]}],
        "previous_submissions": [],
    }


def pipe_into(file: IO[bytes], size: int) -> "subprocess.Popen[bytes]":
    """Start copying at most `size` bytes from a pipe. With the file itself, a student could fill the disk."""
    return subprocess.Popen(["head", "-c", str(size)], stdin=subprocess.PIPE, stdout=file)


def grade(options: argparse.Namespace, files: Path, metadata: dict[str, Any], target: Path) -> str:
    """Run the grader, save its output in `target`, and return why it failed, or "".

    Raises OSError if this computer could not store the output, which is not the student's fault.
    """
    metadata_file = target / "submission_metadata.json"
    metadata_file.write_text(json.dumps(metadata), "utf-8")
    # Programs look up their user's name and home. The computer's own file lists other people.
    users = target / "passwd"
    users.write_text(f"grader:x:{os.getuid()}:{os.getgid()}::/tmp:/bin/sh\n", "utf-8")
    inputs = {"source": options.grader, "submission": files, "passwd": users}
    inputs[metadata_file.name] = metadata_file
    command = sandbox_command(options, inputs, HARNESS)
    with tempfile.TemporaryFile(dir=target) as results, tempfile.TemporaryFile(dir=target) as log:
        with pipe_into(results, MAX_RESULTS_BYTES) as out, pipe_into(log, MAX_LOG_BYTES) as err:
            try:
                status = subprocess.call(
                    command,
                    stdin=subprocess.DEVNULL,
                    stdout=out.stdin,
                    stderr=err.stdin,
                    timeout=options.seconds,
                )
            except subprocess.TimeoutExpired:
                status = None
        if out.returncode or err.returncode:
            raise OSError(f"The grader's output could not be stored in {target}. The disk may be full")
        if status is None:
            return f"The grader did not end within {options.seconds} seconds."
        log.seek(0)
        (target / "stdout").write_bytes(log.read())
        if not 0 <= status < FIRST_CRASH_STATUS:
            return f"The grader crashed with status {status}."
        if status and not options.ignore_status:  # A grader that fails to set itself up may still write a 0.
            return f"The grader exited with status {status}. If that is normal for it, use --ignore-status."
        results.seek(0)
        with (target / "results.json").open("wb") as file:
            file.write(results.read())
            file.flush()
            os.fsync(file.fileno())  # After a power cut, a submission that is marked as done has its results.
    return ""


def delete_other_files(submission: dict[str, Any]) -> None:
    """Delete whatever is in a submission's folder but was not submitted."""
    folder = Path(submission["folder"])
    submitted = {folder / name for name in submission["files"]}
    for path in list(folder.rglob("*")):
        if path not in submitted and (path.is_symlink() or not path.is_dir()):
            path.unlink()


def grade_new(options: argparse.Namespace, assignment: dict[str, Any]) -> int:
    """Grade each submission that this grader has not yet tried, and return how many there were."""
    grader = fingerprint(options)
    count = 0
    for submission in assignment["submissions"]:
        student = options.work / "results" / submission["username"]
        target = student / str(submission["version"])
        marker = target / f"done-{submission['id']}-{grader}"
        if marker.exists():
            continue
        if student.exists():
            shutil.rmtree(student)
        target.mkdir(parents=True)
        delete_other_files(submission)
        if failure := grade(options, Path(submission["folder"]), describe(assignment, submission), target):
            check_sandbox(options)  # If the computer is at fault, the student is graded by the next run.
            print(f"{submission['username']}: {failure}", flush=True)
            with (target / "stdout").open("a", encoding="utf-8") as log:
                print(failure, file=log)
        marker.touch()
        count += 1
    return count


def claim_work_folder(work: Path, assignment_id: int) -> None:
    """Exit if the folder has another assignment's results, which could be imported into this one."""
    marker = work / f"assignment-{assignment_id}"
    if any(path != marker for path in work.glob("assignment-*")):
        sys.exit(f"{work} has another assignment's results. Delete it, or choose another folder.")
    marker.touch()


def delete_old(work: Path, assignment: dict[str, Any]) -> None:
    """Delete earlier versions, and the work and results of students who have left."""
    current = {Path(submission["folder"]) for submission in assignment["submissions"]}
    current |= {work / "results" / submission["username"] for submission in assignment["submissions"]}
    for path in [*work.glob("submissions/*/*"), *work.glob("results/*")]:  # also those under an earlier title
        if path.is_dir() and path not in current:
            shutil.rmtree(path)


def lms_command(options: argparse.Namespace, action: str, folder: str) -> list[str]:
    """Return a `lms-desktop grading` command for a subfolder of the work folder."""
    arguments = [options.course, options.assignment, str(options.work / folder)]
    return ["lms-desktop", "grading", action, *arguments, "--credentials", str(options.credentials)]


def download(options: argparse.Namespace) -> tuple[int, dict[str, Any]]:
    """Fetch new submissions, and return the exit status and the result. Exit if that fails altogether."""
    command = [*lms_command(options, "download", "submissions"), "--json"]
    process = subprocess.run(command, stdout=subprocess.PIPE, check=False)
    if process.returncode not in (0, INCOMPLETE):
        sys.exit(process.returncode)
    return process.returncode, json.loads(process.stdout)["result"]


def run(options: argparse.Namespace) -> int:
    """Download, grade and import. Return the exit status of the step that had a problem, or 0."""
    download_status, assignment = download(options)
    claim_work_folder(options.work, assignment["assignment"])
    if changed := [problem["folder"] for problem in assignment["problems"] if "folder" in problem]:
        for folder in changed:
            shutil.rmtree(folder)
        download_status, assignment = download(options)
    for problem in assignment["problems"]:
        print(f"{problem['name']}: {problem['message']}")
    print(f"Newly graded: {grade_new(options, assignment)}", flush=True)
    command = lms_command(options, "import", "results")
    command += [f"--{flag}" for flag in ("release", "published") if getattr(options, flag)]
    command += ["--out-of", options.out_of] if options.out_of else []
    status = subprocess.call(command)
    if status in (0, INCOMPLETE):
        delete_old(options.work, assignment)
    return status or download_status


def main() -> int:
    """Run once, unless an earlier run is still going."""
    options = parse_arguments()
    os.umask(0o077)
    try:
        check_setup(options)
        (options.work / "results").mkdir(parents=True, exist_ok=True)
        with (options.work / "lock").open("w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
            return run(options)
    except BlockingIOError:
        sys.exit(f"Another run is using {options.work}. Wait for it to end.")
    except OSError as error:
        sys.exit(f"{error}. Correct that and run this again.")


if __name__ == "__main__":
    sys.exit(main())
