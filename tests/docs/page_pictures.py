"""Whether the pictures of the pages exist, can be shown, and have an alternative text."""

import pathlib
import re
from collections.abc import Iterable, Iterator
from xml.etree import ElementTree

MARKDOWN = re.compile(r"!\[([^\]]*)\](?:\(\s*<?([^)\s>]*)[^)]*\)|\[([^\]]*)\])")
HTML = re.compile(r"<(?:img|source)\b[^>]*>")
CODE = re.compile(r"^```.*?^```|^    [^\n]*|`[^`\n]*`", re.MULTILINE | re.DOTALL)


def shown(text: str) -> Iterator[tuple[int, str, str]]:
    """Line, alternative text and address of each picture of a page."""
    text = CODE.sub(lambda match: "\n" * match[0].count("\n"), text)
    references = dict(re.findall(r"^\[([^\]]+)\]: *(\S+)", text, flags=re.MULTILINE))
    for match in MARKDOWN.finditer(text):
        address = match[2] if match[3] is None else references.get(match[3] or match[1], "")
        yield text.count("\n", 0, match.start()) + 1, match[1], address
    for match in HTML.finditer(text):
        values = dict(re.findall(r"""(\w+)=["']([^"']*)["']""", match[0]))
        words = values.get("alt", "") if match[0].startswith("<img") else "that of its img"
        address = values.get("src", values.get("srcset", ""))
        yield text.count("\n", 0, match.start()) + 1, words, address


def fault_of(path: pathlib.Path) -> str:
    """Why a browser would not show the file; empty if it would."""
    if not path.is_file():
        return "is no file of the repository"
    if path.suffix == ".png":
        return "" if path.read_bytes().startswith(b"\x89PNG") else "is no PNG"
    try:
        tag = ElementTree.parse(path).getroot().tag
    except ElementTree.ParseError as error:
        return f"is no SVG: {error}"
    return "" if tag.endswith("/2000/svg}svg") else "is no SVG: it needs a root svg with xmlns"


def problems(pages: Iterable[pathlib.Path],
             folder: pathlib.Path) -> Iterator[tuple[pathlib.Path, int, str]]:
    """File, line and text of each fault. Some page must show each file of `folder`."""
    unused = {path.resolve() for path in folder.glob("*")}
    for page in pages:
        for line, words, address in shown(page.read_text()):
            path = (page.parent / address).resolve()
            unused.discard(path)
            if fault := fault_of(path):
                yield page, line, f'the picture "{address}" {fault}'
            if not words.strip():
                yield page, line, f'the picture "{address}" has no alternative text'
    for path in sorted(unused):
        yield path, 1, "no page shows this picture"
