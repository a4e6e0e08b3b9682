"""Chooses and runs the slow test suites of .ci/suites.toml. Part of .ci/slow, which installs what they need.

suites.py choose [--all | NAME...]    prints the suites to run, in order
suites.py needs NAME...               prints their prerequisites
suites.py run [--budget] NAME...      runs them, and prints what was left out
"""

import hashlib
import json
import os
import re
import signal
import subprocess
import sys
import time
import tomllib
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parent.parent

# All in seconds. Suites that recent commits touch get the first part of the budget, and the others rotate through the rest.
BUDGET = 720
TOUCHED_BUDGET = 480
# A run within the budget that takes this long has hung.
TIMEOUT = 1080
# A changed line loses half its weight with every ten later commits, so no base commit is needed.
HALF_LIFE = 10
HISTORY = 50


@dataclass(frozen=True)
class Suite:
    name: str
    seconds: float
    paths: tuple[str, ...] = ()
    needs: tuple[str, ...] = ()
    commands: tuple[str, ...] = ()


@dataclass(frozen=True)
class Target:
    """A test executable, and the arguments that select it for `cargo test`."""

    executable: str
    arguments: tuple[str, ...]


def output(*command: str) -> str:
    return subprocess.run(command, cwd=ROOT, check=True, stdout=subprocess.PIPE, text=True).stdout


def git(*arguments: str) -> str:
    """Empty outside a repository, such as in a source archive; then all suites rotate."""
    return subprocess.run(["git", *arguments], cwd=ROOT, check=False, capture_output=True, text=True).stdout


def load() -> dict[str, Suite]:
    """The suites, with times scaled by how long this run's default tier took. Their tests' files count among their paths."""
    table = tomllib.loads((ROOT / ".ci/suites.toml").read_text(encoding="utf-8"))
    recorded = table["default"]["seconds"]
    scale = float(os.environ.get("DEFAULT_TIER_SECONDS", recorded)) / recorded
    suites = {}
    for name, one in table["suites"].items():
        tests = git("grep", "-lF", f'#[ignore = "slow: {name}"]', "--", "*.rs").split()
        paths = (*one["paths"], *tests)
        suites[name] = Suite(name, one["seconds"] * scale, paths, tuple(one.get("needs", ())), tuple(one.get("commands", ())))
    return suites


def weigh(log: str) -> dict[str, float]:
    """Changed lines by file, weighted by age, from `git log --numstat --format=%x00`."""
    weights: dict[str, float] = {}
    for age, commit in enumerate(log.split("\0")[1:]):
        for added, removed, path in re.findall(r"^([\d-]+)\t([\d-]+)\t(.+)$", commit, re.MULTILINE):
            # A binary file has no line counts.
            lines = 1 if added == "-" else int(added) + int(removed)
            weights[path] = weights.get(path, 0) + lines * 0.5 ** (age / HALF_LIFE)
    return weights


def choose(suites: Sequence[Suite], weights: Mapping[str, float], commit: str) -> list[Suite]:
    """Fills the budget: the most touched suites first, then the others in an order that the commit decides."""
    touched = {suite: sum(weight for path, weight in weights.items() if path.startswith(suite.paths)) for suite in suites}
    by_weight = sorted((suite for suite in suites if touched[suite] > 0), key=lambda suite: -touched[suite])
    shuffled = sorted(suites, key=lambda suite: hashlib.sha256(f"{commit} {suite.name}".encode()).digest())
    chosen: list[Suite] = []
    for candidates, budget in ((by_weight, TOUCHED_BUDGET), (shuffled, BUDGET)):
        for suite in candidates:
            if suite not in chosen and sum(one.seconds for one in chosen) + suite.seconds <= budget:
                chosen.append(suite)
    return chosen


def targets() -> list[Target]:
    """Builds the tests, if need be."""
    found = []
    for line in output("cargo", "test", "--workspace", "--locked", "--no-run", "--quiet", "--message-format=json").splitlines():
        artifact = json.loads(line)
        if artifact.get("executable") and artifact["profile"]["test"]:
            target, kind = artifact["target"]["name"], artifact["target"]["kind"][0]
            selector = ("--lib",) if kind == "lib" else (f"--{kind}", target)
            found.append(Target(artifact["executable"], ("--package", artifact["package_id"], *selector)))
    return found


def slow_tests() -> dict[str, dict[Target, list[str]]]:
    """The tests of each suite, by executable. libtest prints the reason of an ignored test, which names its suite."""
    found: dict[str, dict[Target, list[str]]] = {}
    for target in targets():
        ignored = re.findall(r"^(\S+): test$", output(target.executable, "--list", "--ignored"), re.MULTILINE)
        report = output(target.executable, "--color=never", "--exact", *ignored) if ignored else ""
        for test, suite in re.findall(r"^test (\S+) .*ignored, slow: (\S+)$", report, re.MULTILINE):
            found.setdefault(suite, {}).setdefault(target, []).append(test)
    return found


def succeeds(command: Sequence[str], timeout: float | None) -> bool:
    """Runs a command in its own process group, so that a timeout or Ctrl-C also ends the nodes that it started."""
    with subprocess.Popen(command, cwd=ROOT, stdin=subprocess.DEVNULL, process_group=0) as process:
        try:
            return process.wait(timeout) == 0
        except subprocess.TimeoutExpired:
            print(f"error: the slow suites exceeded {TIMEOUT} s; run this one alone to see which test hangs", flush=True)
            return False
        finally:
            if process.poll() is None:
                os.killpg(process.pid, signal.SIGKILL)


def run(suites: Mapping[str, Suite], names: Sequence[str], budgeted: bool) -> bool:
    tests, began = slow_tests(), time.monotonic()
    results: dict[str, tuple[bool, float]] = {}
    for name in names:
        start = time.monotonic()
        if budgeted and start - began + suites[name].seconds > BUDGET:
            continue
        print(f"\n== slow suite {name}", flush=True)
        commands = [
            ["cargo", "test", "--locked", *target.arguments, "--", "--ignored", "--exact", *selected]
            for target, selected in tests.get(name, {}).items()
        ] + [["bash", "-c", command] for command in suites[name].commands]
        if not commands:
            print(f'error: no test has #[ignore = "slow: {name}"]; remove the suite from .ci/suites.toml')
        passed = [succeeds(command, began + TIMEOUT - time.monotonic() if budgeted else None) for command in commands]
        results[name] = (bool(passed) and all(passed), time.monotonic() - start)

    print("\nseconds  expected  slow suite")
    for name, (ok, seconds) in results.items():
        print(f"{seconds:7.0f}  {suites[name].seconds:8.0f}  {name}{'' if ok else '  FAILED'}")
    if left_out := [name for name in suites if name not in results]:
        print(f"Left out. Run those that your change affects: .ci/slow {' '.join(left_out)}")
    return all(ok for ok, _ in results.values())


def main(action: str, arguments: list[str]) -> int:
    suites = load()
    flag = {"choose": "--all", "run": "--budget"}.get(action)
    names = list(dict.fromkeys(argument for argument in arguments if argument != flag))
    if unknown := [name for name in names if name not in suites]:
        print(f"error: there is no suite {unknown[0]}; give --all or any of: {' '.join(suites)}", file=sys.stderr)
        return 2
    if action == "run":
        return 0 if run(suites, names, flag in arguments) else 1
    if action == "needs":
        print(*sorted({need for name in names for need in suites[name].needs}))
    elif arguments:
        print(*(suites if flag in arguments else names))
    else:
        weights = weigh(git("log", f"-{HISTORY}", "--no-renames", "--numstat", "--format=%x00"))
        print(*(suite.name for suite in choose(list(suites.values()), weights, git("rev-parse", "HEAD"))))
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1], sys.argv[2:]))
