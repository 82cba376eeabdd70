"""Each kind of broken picture is reported, and a good one is not."""

import pathlib
import tempfile
import unittest

import page_pictures

GOOD = (pathlib.Path(__file__).resolve().parents[2] / "docs/pictures/overview.svg").read_text()
SHOWN = "![a cluster](pictures/a.svg)\n"


def problems(text, picture=GOOD):
    with tempfile.TemporaryDirectory() as directory:
        page, folder = pathlib.Path(directory, "page.md"), pathlib.Path(directory, "pictures")
        folder.mkdir()
        (folder / "a.svg").write_text(picture)
        page.write_text(text, encoding="utf-8")
        return [f"{line}: {what}" for _, line, what in page_pictures.problems([page], folder)]


class Pictures(unittest.TestCase):
    def test_good(self):
        for text in (SHOWN, '![a\ncluster](pictures/a.svg "title")',
                     "![a cluster][a]\n\n[a]: pictures/a.svg",
                     '<img alt="a cluster"\n src="pictures/a.svg">',
                     SHOWN + "`![](b.svg)`\n\n    ![](b.svg)\n\n```\n![](b.svg)\n```\n"):
            self.assertEqual(problems(text), [], text)

    def test_missing(self):
        for text in ("![b](b.svg)", '![b](b.svg "title")', "![b]()", "![b](pictures)", "![b][none]",
                     "![b][b]\n\n[b]: b.svg", '<img alt="b" src="b.svg">',
                     "<source srcset='b.svg'>", "![b](https://example.org/b.svg)"):
            self.assertRegex("".join(problems(SHOWN + "```\n\n```\n" + text)), "^5: .* is no file")

    def test_damaged(self):
        for picture in ("", GOOD[:-20], "<svg/>"):
            self.assertRegex("".join(problems(SHOWN, picture)), "^1: .* is no SVG")

    def test_without_text(self):
        for text in ("![](pictures/a.svg)", '<img src="pictures/a.svg">'):
            self.assertRegex("".join(problems(text)), "has no alternative text$")

    def test_unused(self):
        self.assertEqual(problems("No picture."), ["1: no page shows this picture"])


if __name__ == "__main__":
    unittest.main()
