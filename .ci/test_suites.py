"""How the slow suites are chosen. .ci/run runs these tests."""

import time
import unittest

from suites import BUDGET, TOUCHED_BUDGET, Suite, choose, succeeds, weigh

SUITES = [Suite(f"suite-{number}", 100, (f"area-{number}/",)) for number in range(30)]


def names(chosen):
    return [suite.name for suite in chosen]


class Choice(unittest.TestCase):
    def test_a_changed_line_loses_half_its_weight_in_ten_commits(self):
        log = "\0\n3\t1\ta.rs\n-\t-\tb c.png\n" + "\0\n" * 9 + "\0\n8\t0\ta.rs\n"
        self.assertEqual(weigh(log), {"a.rs": 8, "b c.png": 1})

    def test_the_most_touched_suites_run_first(self):
        chosen = choose(SUITES, {"area-7/a.rs": 5, "area-21/a.rs": 4, "area-21/b.rs": 4}, "commit")
        self.assertEqual(names(chosen)[:2], ["suite-21", "suite-7"])

    def test_more_suites_do_not_lengthen_a_run(self):
        for count in (8, 30):
            seconds = sum(suite.seconds for suite in choose(SUITES[:count], {}, "commit"))
            self.assertTrue(BUDGET - 100 < seconds <= BUDGET, seconds)

    def test_every_suite_gets_its_turn_while_others_are_touched_all_the_time(self):
        weights = {f"area-{number}/a.rs": 100 - number for number in range(20)}
        runs = [names(choose(SUITES, weights, f"commit-{number}")) for number in range(100)]
        self.assertEqual({name for run in runs for name in run}, set(names(SUITES)))
        self.assertTrue(all(run[: TOUCHED_BUDGET // 100] == names(SUITES[:4]) for run in runs))

    def test_a_commit_always_chooses_the_same_suites(self):
        self.assertEqual(choose(SUITES, {}, "commit"), choose(SUITES[::-1], {}, "commit"))


class Commands(unittest.TestCase):
    def test_a_command_that_fails_or_hangs_fails_its_suite(self):
        self.assertTrue(succeeds(["true"], None))
        self.assertFalse(succeeds(["false"], None))
        began = time.monotonic()
        self.assertFalse(succeeds(["sleep", "600"], 0.01))
        self.assertLess(time.monotonic() - began, 300)
