"""pytest's set-up: the tiers, the suites as test items, and a range of ports for each worker.
tests/README.md has the commands."""
import os
import shutil
import subprocess
import sys
from pathlib import Path

import pytest
from lib import results, scripts
from lib.cluster import DIE_WITH_PARENT, LANES, ROOT, binary_path
from lib.report import expect_no_crash

sys.path.append(os.path.join(ROOT, "tools"))
import tiers  # noqa: E402

PLAN = pytest.StashKey()  # by script: the suite's name and selection


def pytest_addoption(parser):
    add = parser.getgroup("quorate").addoption
    add("--tier", choices=("quick", "ci", "all"), default="all", help="see tests/README.md")
    add("--suites", default="", metavar="NAMES", help='only these, like "unit chaos chaos/kill9"')
    add("--resume", action="store_true", help="leave out what has passed on this source tree")
    add("--repeat", type=int, default=1, metavar="N", help="run each suite N times")
    add("--busy", type=int, default=0, metavar="N", help="beside N busy processes")


def is_named(suite, names):
    return not names or any(f"{suite}/".startswith(f"{name}/") for name in names)


def plan(config):
    suites, names = tiers.find_suites(config.rootpath), config.option.suites.split()
    for name in names:
        if not any(is_named(suite, [name]) for suite in [*suites, *functions_of(config)]):
            raise pytest.UsageError(f"there is no suite {name}; there are: {' '.join(suites)}")
    if config.option.tier == "all":
        chosen = dict.fromkeys(suites, tiers.Selection(is_whole=True))
    else:
        chosen = tiers.select(config.rootpath, config.option.tier)
    if unknown := set(chosen) - set(suites):
        raise pytest.UsageError(f"the tier names suites that do not exist: {sorted(unknown)}")
    return {suites[name]: (name, chosen[name]) for name in chosen if is_named(name, names)}


def folder_of(path, config):
    return str(path.parent.relative_to(config.rootpath / "tests"))


def functions_of(config):
    """The folders with test functions."""
    return {folder_of(path, config) for path in config.rootpath.glob("tests/**/test_*.py")}


def pytest_configure(config):
    config.stash[PLAN] = plan(config)
    os.environ["QUORATE_BIN"] = binary_path()
    if hasattr(config, "workerinput"):
        os.environ["TEST_LANE"] = config.workerinput["workerid"].removeprefix("gw")
        return
    if (config.option.numprocesses or 0) > LANES:
        raise pytest.UsageError(f"there are ports for at most {LANES} lanes")
    config.pluginmanager.register(results.Summary())
    for _ in range(config.option.busy):
        spinner = subprocess.Popen([*DIE_WITH_PARENT, "sh", "-c", "while :; do :; done"])
        config.add_cleanup(spinner.kill)


def pytest_collect_file(file_path: Path, parent):
    if planned := parent.config.stash[PLAN].get(file_path):
        return scripts.ScriptFile.from_parent(parent, path=file_path, planned=planned)
    return None


@pytest.hookimpl(tryfirst=True)  # before xdist reads the groups
def pytest_collection_modifyitems(config, items):
    def is_chosen(item):
        if isinstance(item, scripts.Script):
            return True
        return (is_named(folder_of(item.path, config), config.option.suites.split())
                and (config.option.tier != "quick" or item.get_closest_marker("quick")))

    items[:] = map(results.resumed, sorted(filter(is_chosen, items), key=scripts.start_order))


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport(item):
    results.record_result(item, (yield).get_result())


@pytest.hookimpl(trylast=True)  # after the test function
def pytest_runtest_call():
    expect_no_crash()


@pytest.fixture
def tmp_path(tmp_path, request):
    """Only a failed test keeps its directory. pytest would keep all, which fills the disk."""
    failed_before = request.session.testsfailed
    yield tmp_path
    if request.session.testsfailed == failed_before:
        shutil.rmtree(tmp_path, ignore_errors=True)


@pytest.fixture(autouse=True)
def restore_environment():
    """A cluster with users puts its login into the environment."""
    before = os.environ.copy()
    yield
    os.environ.clear()
    os.environ.update(before)
