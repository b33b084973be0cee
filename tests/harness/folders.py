"""Where the tests find the source and the build, and where they write."""
import glob
import importlib.util
import os
import shutil
import sys
import tempfile

REPOSITORY = os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__))))
BUILD = os.getcwd()  # The runner starts every test in its build folder.
SCRATCH = "thole-test-"  # The id of the process follows.


def import_file(*names):
    """Import a Python file or package of the product, by its path in the repository."""
    name = os.path.splitext(names[-1])[0]
    path = os.path.join(REPOSITORY, *names)
    spec = importlib.util.spec_from_file_location(
        name, os.path.join(path, "__init__.py") if os.path.isdir(path) else path)
    module = sys.modules[name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def scratch_folder(add_cleanup=None):
    """A new folder in the working folder, because /tmp may lack O_DIRECT. `add_cleanup` is a
    test's addCleanup or addClassCleanup; without it the caller removes the folder."""
    remove_left_behind()
    folder = tempfile.mkdtemp(prefix=f"{SCRATCH}{os.getpid()}-", dir=os.getcwd())
    if add_cleanup is not None:
        add_cleanup(shutil.rmtree, folder, ignore_errors=True)
    return folder


def remove_left_behind():
    """Remove the scratch folders of tests that were killed."""
    for path in glob.glob(f"{SCRATCH}[0-9]*-*"):
        if not os.path.exists(f"/proc/{path[len(SCRATCH):].split('-')[0]}"):
            shutil.rmtree(path, ignore_errors=True)
