#!/usr/bin/env python3
"""Whether the manual pages and the completion scripts of the programs are complete and work.

usage: manual.py DIRECTORY_OF_PROGRAMS [TEST...]
"""

import os
import pathlib
import pty
import re
import select
import shutil
import subprocess
import sys
import tempfile
import unittest

ROOT = pathlib.Path(__file__).resolve().parents[2]
BIN = pathlib.Path(sys.argv.pop(1))
PAGES = (("lockstep", "man"), ("lockstepd", "man"), ("lockstepd", "man-conf"),
         ("lockstep-http", "man"))
SILENCE_S = 60 # of a shell: it hangs


def output(program, *arguments):
    """What a program prints."""
    command = [BIN / program, *arguments]
    return subprocess.run(command, capture_output=True, text=True, check=True).stdout


def options(text):
    """The long options that a help lists."""
    return set(re.findall(r"^ +(?:-., )?--([a-z-]+)", text, flags=re.MULTILINE))


def page_parts(program, kind="man"):
    """Heading -> the options and other terms below it, without escapes."""
    text = output(program, f"--print={kind}").replace("\\-", "-").replace("\\(aq", "'")
    parts = re.split(r'^\.S[HS] "(.*)"$', text, flags=re.MULTILINE)
    term = re.compile(r"^\.TP\n(?:\\fB-.\\fR, )?\\fB(?:--)?([^\\\n]+)\\fR", flags=re.MULTILINE)
    return {title: set(term.findall(part)) for title, part in zip(parts[1::2], parts[2::2])}


def joined(parts):
    """All terms of some parts."""
    return set().union(*parts)


class Pages(unittest.TestCase):
    """The manual pages."""

    def lint(self, *command):
        """Run a program that finds faults in pages."""
        if shutil.which(command[0]) is None:
            self.skipTest(f"{command[0]} is missing: deploy/install-deps --with-proof")
        for program, kind in PAGES:
            page = output(program, f"--print={kind}")
            result = subprocess.run(command, input=page, capture_output=True, text=True,
                                    check=False)
            faults = result.stderr + (result.stdout if command[0] == "mandoc" else "")
            self.assertEqual((result.returncode, faults), (0, ""), f"{program} --print={kind}")

    def test_mandoc_finds_no_fault(self):
        self.lint("mandoc", "-T", "lint")

    def test_groff_finds_no_fault(self):
        self.lint("groff", "-ww", "-man", "-T", "utf8")

    def test_all_options_of_lockstep(self):
        parts = page_parts("lockstep")
        top = output("lockstep", "--help")
        names = re.findall(r"^  ([a-z-]+)(?: .*)?\n      \S", top, flags=re.MULTILINE)
        self.assertEqual([title for title in parts if not title.isupper()],
                         [f"lockstep {name}" for name in names])
        self.assertEqual(parts["OPTIONS"], options(top))
        for name in names:
            with self.subTest(name):
                self.assertEqual(parts[f"lockstep {name}"] | parts["OPTIONS"] - {"print"},
                                 options(output("lockstep", name, "--help")))

    def test_all_options_of_lockstepd(self):
        listed = options(output("lockstepd", "--help"))
        parts = page_parts("lockstepd")
        self.assertEqual(joined(part for title, part in parts.items()
                                if not title.isupper() or title == "OPTIONS"), listed)
        settings = joined(page_parts("lockstepd", "man-conf").values())
        self.assertEqual(settings, listed - parts["OPTIONS"])

    def test_all_variables_of_lockstep(self):
        files = set((ROOT / "cli").glob("*.c")) - {ROOT / "cli/manual.c"}
        code = "".join(path.read_text() for path in files)
        used = set(re.findall(r'"(LOCKSTEP_[A-Z]+)"', code))
        self.assertIn("LOCKSTEP_HANDLE", used)
        self.assertLessEqual(used, page_parts("lockstep")["ENVIRONMENT"])


class Shell:
    """A shell at a terminal. Its lockstep and lockstepd only print their arguments."""

    def __init__(self, command, setup):
        self.main, side = pty.openpty()
        variables = {"PATH": os.environ["PATH"], "TERM": "dumb", "HOME": "/nonexistent"}
        self.process = subprocess.Popen( # pylint: disable=consider-using-with
            command, stdin=side, stdout=side, stderr=side, env=variables,
            start_new_session=True)
        os.close(side)
        self.line(f"{setup}; lockstep() {{ echo \"got: $*\"; }}; "
                  "lockstepd() { lockstep \"$@\"; }; PS1='READY''> '")

    def line(self, text):
        """Type a line. @return what appears until the next prompt."""
        os.write(self.main, text.encode() + b"\r")
        seen = b""
        while not seen.endswith(b"READY> "):
            if not select.select([self.main], [], [], SILENCE_S)[0]:
                raise AssertionError(f"the shell hangs after {text!r}: {seen.decode()}")
            seen += os.read(self.main, 4096)
        return seen.decode()

    def close(self):
        """End it."""
        os.write(self.main, b"\x15exit\r")
        self.process.wait(SILENCE_S)
        os.close(self.main)


class Completion(unittest.TestCase):
    """What every shell has to offer."""
    script = "" # what --print calls it
    prefix = "" # of the names of the scripts
    command = ()
    setup = "" # the shell's first line, in the folder with the scripts
    insert_all = "" # keys

    @classmethod
    def setUpClass(cls):
        if not cls.command or shutil.which(cls.command[0]) is None:
            raise unittest.SkipTest(f"there is no shell for {cls.__name__}")
        scratch = tempfile.TemporaryDirectory() # pylint: disable=consider-using-with
        cls.addClassCleanup(scratch.cleanup)
        folder = pathlib.Path(scratch.name)
        (folder / "node one.conf").touch()
        for program in ("lockstep", "lockstepd"):
            (folder / f"{cls.prefix}{program}").write_text(output(program, f"--print={cls.script}"))
        cls.shell = Shell(cls.command, f"cd '{folder}'; {cls.setup}")
        cls.addClassCleanup(cls.shell.close)

    def offers(self, line, *expected):
        """Have all completions inserted, and see them as arguments."""
        seen = self.shell.line(line + self.insert_all)
        got = re.findall(r"got: (.*?) *\r", seen)
        words = line.split()[1:] if line.endswith(" ") else line.split()[1:-1]
        self.assertEqual(got, [" ".join([*words, *expected])], line)

    def test_subcommands(self):
        self.offers("lockstep l", "list", "lock")
        self.offers("lockstep -e 127.0.0.1:1 -o json force", "force-release")
        self.offers("lockstep cluster ", "backup", "replace", "status", "transfer", "upgrade")

    def test_options(self):
        self.offers("lockstep lock --lo", "--lock-delay")
        self.offers("lockstep lock a --ttl 5s --sh", "--shared")
        self.offers("lockstep cluster status --c", "--check")
        self.offers("lockstepd --log-le", "--log-level")

    def test_values(self):
        self.offers("lockstep status a -o ", "json", "text")
        self.offers("lockstep status a --output j", "json")
        self.offers("lockstepd --log-level ", "debug", "error", "info", "warning")
        self.offers("lockstepd --config no", "node one.conf")

    def test_a_value_after_an_equals_sign(self):
        seen = self.shell.line("lockstep list --output=j" + self.insert_all)
        self.assertIn("got: list --output=json", seen)

    def test_the_command_under_a_lock(self):
        self.offers("lockstep lock a --try -- mktem", "mktemp")


class Bash(Completion):
    """Completion in bash."""
    script = "bash"
    command = ("bash", "--norc", "--noprofile", "-i")
    setup = "source ./lockstep; source ./lockstepd"
    insert_all = "\x1b*"


class Zsh(Completion):
    """Completion in zsh."""
    script = "zsh"
    prefix = "_"
    command = ("zsh", "-f", "-i")
    setup = ("unsetopt prompt_cr; unset zle_bracketed_paste; fpath+=($PWD); "
             "autoload -Uz compinit; compinit -D -u; "
             "zstyle ':completion:*' completer _all_matches _complete; "
             "zstyle ':completion:*' insert true; zstyle ':completion:*' old-matches false")
    insert_all = "\t"


if __name__ == "__main__":
    unittest.main()
